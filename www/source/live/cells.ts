/** Lays out a canvas as a grid of cells that are as close to square as possible. */

const GAP = 1;

/** The drawing context of a canvas, and the layout of its cells. */
export interface Cells {
  readonly context: CanvasRenderingContext2D;
  /** Returns the rectangle of a cell: left, top, width and height. */
  rectOf(at: number): readonly [number, number, number, number];
}

/** Clears a canvas, and divides it into `count` cells. */
export function cellsOf(canvas: HTMLCanvasElement, count: number): Cells {
  const ratio = devicePixelRatio;
  const width = Math.round(canvas.clientWidth * ratio);
  const height = Math.round(canvas.clientHeight * ratio);
  if (canvas.width !== width || canvas.height !== height) {
    canvas.width = width;
    canvas.height = height;
  }
  const context = canvas.getContext('2d')!;
  context.globalAlpha = 1;
  context.clearRect(0, 0, width, height);
  const columns = Math.max(1, Math.round(Math.sqrt((count * width) / height)));
  const [cellWidth, cellHeight] = [width / columns, height / Math.ceil(count / columns)];
  const [inWidth, inHeight] = [cellWidth, cellHeight].map((side) =>
    Math.max(1, side - GAP * ratio),
  );
  const rectOf: Cells['rectOf'] = (at) => {
    const [x, y] = [(at % columns) * cellWidth, Math.floor(at / columns) * cellHeight];
    return [x, y, inWidth!, inHeight!];
  };
  return { context, rectOf };
}
