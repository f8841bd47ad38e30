/** Helpers for drawing SVG figures without a library. */

const SVG = 'http://www.w3.org/2000/svg';

/** Creates an SVG element with attributes and optional text. */
export function shape<K extends keyof SVGElementTagNameMap>(
  name: K,
  attributes: Readonly<Record<string, string | number>>,
  text?: string,
): SVGElementTagNameMap[K] {
  const element = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) {
    element.setAttribute(key, String(value));
  }
  if (text !== undefined) {
    element.textContent = text;
  }
  return element;
}

/** Returns the width at which to draw a figure in `place`, so that it is legible on a phone. */
export function widthFor(place: Element): number {
  return Math.min(720, Math.max(300, place.clientWidth));
}

/** Returns the SVG path data of a line through `points`. */
export function pathThrough(points: readonly (readonly [number, number])[]): string {
  return points
    .map(([x, y], at) => `${at === 0 ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}`)
    .join('');
}
