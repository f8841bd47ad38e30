/** Figures drawn by hand. */

const SVG = 'http://www.w3.org/2000/svg';

/** Returns an element of a figure. */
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

/** Returns how wide a figure is drawn in `place`, so that its letters can be read on a phone. */
export function widthFor(place: Element): number {
  return Math.min(720, Math.max(300, place.clientWidth));
}

/** Returns a path through points. */
export function pathThrough(points: readonly (readonly [number, number])[]): string {
  return points
    .map(([x, y], at) => `${at === 0 ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}`)
    .join('');
}
