/** The map of cached pages: one cell for each of the most popular pages, coloured by its state. */

import { paletteColor } from '../shell/palette';
import { fillTable } from '../shell/table';
import { cellsOf } from './cells';
import { Cell, MAPPED, type LiveLoad } from './live-load';

const FLASH_MS = 1_500;

/** Draws all cells, with the most popular pages in the first rows. */
export function drawMap(canvas: HTMLCanvasElement, load: LiveLoad): void {
  const count = Math.min(MAPPED, load.settings.keys);
  const { context, rectOf } = cellsOf(canvas, count);
  const colors = {
    absent: paletteColor('line'),
    held: paletteColor('sea'),
    evicted: paletteColor('coral'),
    expired: paletteColor('sand'),
  };
  const now = Date.now();
  for (let rank = 0; rank < count; rank++) {
    const cell = load.cells[rank];
    const rect = rectOf(rank);
    const flash = 1 - (now - load.since[rank]!) / FLASH_MS;
    context.globalAlpha = 1;
    context.fillStyle = colors.absent;
    context.fillRect(...rect);
    if (cell === Cell.Held) {
      const left = (load.until[rank]! - now) / load.settings.ttlMs;
      // An expired entry that has not been swept yet is drawn like one that was just swept.
      context.fillStyle = left <= 0 ? colors.expired : colors.held;
      context.globalAlpha = left <= 0 || Number.isNaN(left) ? 1 : 0.35 + 0.65 * Math.min(1, left);
    } else if (flash > 0 && cell !== Cell.Absent) {
      context.fillStyle = cell === Cell.Evicted ? colors.evicted : colors.expired;
      context.globalAlpha = flash;
    }
    context.fillRect(...rect);
  }
}

/** Fills the map's table with the number of cached pages in each range of popularity ranks. */
export function fillMapTable(table: HTMLTableElement, load: LiveLoad): void {
  const count = Math.min(MAPPED, load.settings.keys);
  const rows: string[][] = [];
  for (let from = 0, to = 10; from < count; from = to, to *= 5) {
    const until = Math.min(to, count);
    const held = load.cells.subarray(from, until).filter((cell) => cell === Cell.Held).length;
    const share = ((100 * held) / (until - from)).toFixed(0);
    rows.push([`${from + 1} to ${until}`, `${held}`, `${share} %`]);
  }
  fillTable(table, ['pages by popularity', 'cached', 'share'], rows);
}
