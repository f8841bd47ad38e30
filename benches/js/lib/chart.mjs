/**
 * Draws a bar chart as SVG, narrow enough for a phone. It has its own background, because a page's
 * theme may differ from the system colour scheme that the image sees.
 */
import { figure } from './report.mjs';

const [WIDTH, MARGIN, ROW] = [400, 14, 24];
/** Where the bars begin, and the length of the longest. */
const [BAR_X, BAR_MAX] = [150, 190];

const STYLE = `
svg { --paper: #fff; --ink: #1f2328; --note: #59636e; --rival: #9aa4af; --ours: #0b7285 }
@media (prefers-color-scheme: dark) {
  svg { --paper: #161b22; --ink: #e6edf3; --note: #a5aeb8; --rival: #69737f; --ours: #3bc9db }
}
text { font: 14px system-ui, sans-serif; fill: var(--ink) }
rect { fill: var(--rival) }
.paper { fill: var(--paper); stroke: var(--rival); stroke-opacity: 0.5 }
.note { font-size: 12px; fill: var(--note) }
.title, .ours text { font-weight: 600 }
.ours rect { fill: var(--ours) }
`;

const escaped = (words) => words.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
const text = (x, y, words, more = '') => `<text x="${x}" y="${y}"${more}>${escaped(words)}</text>`;

/**
 * Returns the SVG. Each of the `panels` has a `title`, a `note` and `bars`, which are
 * `{ name, value, isOurs }`, on a linear scale from 0. `notes` are the lines below them.
 */
export function barChart({ title, panels, notes }) {
  const lines = [];
  let y = 0;
  for (const panel of panels) {
    lines.push(text(MARGIN, (y += 28), panel.title, ' class="title"'));
    lines.push(text(MARGIN, (y += 18), panel.note, ' class="note"'));
    const greatest = Math.max(...panel.bars.map(({ value }) => value));
    for (const bar of panel.bars) lines.push(barOf(bar, greatest, (y += ROW)));
    y += 8;
  }
  y += 4;
  for (const note of notes) lines.push(text(MARGIN, (y += 16), note, ' class="note"'));
  const height = y + MARGIN;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img">`,
    `<title>${escaped(title)}</title>`,
    `<style>${STYLE}</style>`,
    `<rect class="paper" x="0.5" y="0.5" width="${WIDTH - 1}" height="${height - 1}" rx="6"/>`,
    ...lines,
    '</svg>\n',
  ].join('\n');
}

function barOf({ name, value, isOurs }, greatest, y) {
  const width = Math.max(1, Math.round((BAR_MAX * value) / greatest));
  return [
    isOurs ? '<g class="ours">' : '<g>',
    text(MARGIN, y, name),
    `<rect x="${BAR_X}" y="${y - 13}" width="${width}" height="16"/>`,
    text(BAR_X + width + 6, y, figure(value)),
    '</g>',
  ].join('');
}
