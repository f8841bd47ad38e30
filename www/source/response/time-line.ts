/** Draws the timeline of a response: its freshness lifetime, followed by its stale windows. */

import { shape } from '../shell/svg';
import type { Explanation } from './explanation';

const [BAR, THICK] = [28, 24];
/** Where the last window ends, in percent of the line. */
const LAST_MARK = 88;

/** The windows overlap, so each is drawn as a part of the bar's height, from its lower edge. */
const HEIGHTS = { fresh: 1, revalidate: 1, error: 1 / 2, offline: 1 / 5 };

/**
 * Returns the position of an age on the timeline, in percent. The `marks` ascend from 0 and are
 * evenly spaced, because a lifetime of minutes would be invisible next to a window of days. Ages
 * after the last mark approach the end of the line.
 */
function percentOf(age: number, marks: readonly number[]): number {
  if (age === Infinity) {
    return 100;
  }
  const next = marks.findIndex((mark) => mark > age);
  if (next === -1) {
    const last = marks.at(-1)!;
    return last === 0 ? LAST_MARK * Math.sign(age) : 100 - ((100 - LAST_MARK) * last) / age;
  }
  const [from, to] = [marks[next - 1] ?? 0, marks[next]!];
  return (LAST_MARK * (next - 1 + (age - from) / (to - from))) / (marks.length - 1);
}

/** Returns the timeline as an SVG. */
export function drawTimeLine(explanation: Explanation): SVGSVGElement {
  const { spans } = explanation;
  const ends = spans.flatMap(({ from, to }) => [from, to]).filter(Number.isFinite);
  const marks = [...new Set([0, ...ends])].sort((left, right) => left - right);
  const x = (age: number): string => `${percentOf(age, marks)}%`;
  const svg = shape('svg', {
    role: 'img',
    'aria-label': 'The life of the response; the table has the same',
    class: 'time-line',
  });
  svg.append(shape('rect', { x: 0, y: BAR, width: '100%', height: THICK, class: 'over' }));
  spans.forEach(({ kind, from, to }) => {
    const height = THICK * HEIGHTS[kind];
    const y = BAR + THICK - height;
    const width = `${percentOf(to, marks) - percentOf(from, marks)}%`;
    svg.append(shape('rect', { x: x(from), y, width, height, class: kind }));
  });
  for (const mark of marks) {
    const place = { x: x(mark), y: BAR + THICK + 26, 'text-anchor': 'middle' };
    svg.append(shape('text', place, mark === 0 ? '0' : inWords(mark)));
  }
  const now = x(explanation.age);
  svg.append(shape('line', { x1: now, x2: now, y1: BAR - 10, y2: BAR + THICK + 10, class: 'now' }));
  return svg;
}

/** Formats a duration in the largest unit that fits, such as "1.5 hours". */
export function inWords(seconds: number): string {
  if (seconds === Infinity) {
    return 'no limit';
  }
  const units = [
    ['day', 86_400],
    ['hour', 3_600],
    ['minute', 60],
  ] as const;
  const [unit, size] = units.find(([, size]) => seconds >= size) ?? (['second', 1] as const);
  const count = Math.round((10 * seconds) / size) / 10;
  return `${count} ${unit}${count === 1 ? '' : 's'}`;
}
