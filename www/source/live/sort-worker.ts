/** A worker that sorts a column of numbers off the main thread, and returns the sorted indices. */

/** A column to sort, and the direction: 1 for ascending, -1 for descending. */
export interface SortJob {
  readonly column: Float64Array;
  readonly direction: number;
}

addEventListener('message', ({ data }: MessageEvent<SortJob>) => {
  const { column, direction } = data;
  const order = Uint32Array.from(column, (_, at) => at);
  order.sort((left, right) => direction * (column[left]! - column[right]!) || left - right);
  postMessage(order, { transfer: [order.buffer] });
});
