/** Draws the miss-ratio curves as a self-contained SVG, which can also be saved as a file. */

import { paletteColor } from '../shell/palette';
import { pathThrough, shape } from '../shell/svg';
import { LINES, type Results } from './results';

const [LEFT, RIGHT, TOP, BOTTOM] = [52, 12, 12, 48];
/** Below this width, only every second size on the x-axis is labelled. */
const NARROW = 500;

/** Draws the results so far, as an SVG that is `width` units wide. */
export function drawCurves(results: Results, width = 720): SVGSVGElement {
  const height = width < NARROW ? 300 : 400;
  const svg = shape('svg', {
    xmlns: 'http://www.w3.org/2000/svg',
    viewBox: `0 0 ${width} ${height}`,
    role: 'img',
    'aria-label': 'The share of misses by cache size, a line a policy; the table has the numbers',
    'font-family': 'system-ui, sans-serif',
    'font-size': 12,
  });
  const { sizes } = results;
  const [least, most] = [Math.log(sizes[0]!), Math.log(sizes.at(-1)!)];
  const x = (size: number): number => {
    const part = most === least ? 0.5 : (Math.log(size) - least) / (most - least);
    return LEFT + part * (width - LEFT - RIGHT);
  };
  const y = (ratio: number): number => TOP + (1 - ratio) * (height - TOP - BOTTOM);
  const [ink, line] = [paletteColor('soft'), paletteColor('line')];
  for (const ratio of [0, 0.25, 0.5, 0.75, 1]) {
    const path = `M${LEFT} ${y(ratio)}H${width - RIGHT}`;
    svg.append(shape('path', { d: path, stroke: line, fill: 'none' }));
    const at = { x: LEFT - 8, y: y(ratio) + 4, 'text-anchor': 'end', fill: ink };
    svg.append(shape('text', at, `${100 * ratio} %`));
  }
  const labelled = sizes.filter((_, at) => width >= NARROW || at % 2 === 1);
  for (const size of labelled) {
    const anchor = size === sizes.at(-1) ? 'end' : 'middle';
    const at = { x: x(size), y: height - BOTTOM + 18, 'text-anchor': anchor, fill: ink };
    svg.append(shape('text', at, size.toLocaleString('en')));
  }
  const middle = { x: (LEFT + width) / 2, y: height - 8, 'text-anchor': 'middle', fill: ink };
  svg.append(shape('text', middle, 'capacity (entries)'));
  // Draw in reverse order, so that the first of `LINES` (Belady, then adaptive) end up on top.
  for (const { policy, color, dash } of [...LINES].reverse()) {
    const points = sizes.flatMap((size) => {
      const ratio = results.at(policy, size);
      return ratio === undefined ? [] : [[x(size), y(ratio)] as const];
    });
    const attributes = {
      d: pathThrough(points),
      fill: 'none',
      stroke: paletteColor(color),
      'stroke-width': 2,
      'stroke-linejoin': 'round',
      ...(dash !== '' && { 'stroke-dasharray': dash }),
    };
    svg.append(shape('path', attributes));
  }
  return svg;
}
