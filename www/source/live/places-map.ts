/** The "Inside the policy" map, which shows the part of the cache that each popular page is in. */

import { calm } from '../shell/frames';
import { paletteColor } from '../shell/palette';
import { fillTable, write } from '../shell/table';
import { cellsOf } from './cells';
import { MAPPED, type LiveLoad } from './live-load';
import { PLACES } from './policy-places';

/** The colours of the three parts of the cache, in the order of the legend. */
const COLORS = ['violet', 'sand', 'sea'];
const NOWHERE = 3;
/** How long a cell stays marked after its entry has moved. */
const MOVED_MS = 700;

const PATHS = Array.from({ length: MAPPED }, (_, rank) => [`page/${rank + 1}`] as const);

/** Reads the place of each page from the policy, and draws the map in its card. */
export class PlacesMap {
  readonly #card: HTMLElement;
  readonly #places = new Uint8Array(MAPPED).fill(NOWHERE);
  readonly #marks = new Float64Array(MAPPED);
  readonly #moved = new Float64Array(MAPPED).fill(-Infinity);
  #policy: string | undefined;
  #order: readonly [number, number] = [0, 0];

  constructor(card: HTMLElement) {
    this.#card = card;
  }

  /** Returns a description of where the policy keeps an entry. */
  describe(load: LiveLoad, key: string): string {
    const mark = load.host?.mark([key]);
    const { describe, placeOf } = PLACES[load.settings.policy];
    return mark === undefined ? '' : describe(mark, placeOf(mark, this.#order));
  }

  /** Redraws the map and its counts from the current state of the cache. */
  draw(load: LiveLoad): void {
    const { policy, keys } = load.settings;
    if (policy !== this.#policy) {
      this.#policy = policy;
      this.#places.fill(NOWHERE);
      this.#moved.fill(-Infinity);
      this.#showLegend(load);
    }
    const count = Math.min(MAPPED, keys);
    const now = performance.now();
    const moves = this.#read(load, count, now);
    this.#paint(count, now);
    this.#count(load, count, moves);
  }

  /** Reads the place of every page, and returns how many have moved to another place. */
  #read({ host, settings }: LiveLoad, count: number, now: number): number {
    for (let rank = 0; rank < count; rank++) {
      this.#marks[rank] = host?.mark(PATHS[rank]!) ?? NaN;
    }
    const known = this.#marks.subarray(0, count).filter((mark) => !Number.isNaN(mark));
    known.sort();
    this.#order = [
      known[Math.floor(known.length / 3)] ?? 0,
      known[((2 * known.length) / 3) | 0] ?? 0,
    ];
    const { placeOf } = PLACES[settings.policy];
    let moves = 0;
    for (let rank = 0; rank < count; rank++) {
      const mark = this.#marks[rank]!;
      const place = Number.isNaN(mark) ? NOWHERE : placeOf(mark, this.#order);
      const before = this.#places[rank]!;
      if (place !== before) {
        this.#places[rank] = place;
        if (place !== NOWHERE && before !== NOWHERE) {
          this.#moved[rank] = now;
          moves++;
        }
      }
    }
    return moves;
  }

  #paint(count: number, now: number): void {
    const { context, rectOf } = cellsOf(this.#card.querySelector('canvas')!, count);
    const colors = [...COLORS, 'line'].map(paletteColor);
    const ink = paletteColor('ink');
    for (let rank = 0; rank < count; rank++) {
      const [x, y, width, height] = rectOf(rank);
      context.fillStyle = colors[this.#places[rank]!]!;
      context.fillRect(x, y, width, height);
      const hasMoved = this.#places[rank] !== NOWHERE && now - this.#moved[rank]! < MOVED_MS;
      if (hasMoved && !calm.matches) {
        context.fillStyle = ink;
        context.fillRect(x + width / 4, y + height / 4, width / 2, height / 2);
      }
    }
  }

  #showLegend({ settings }: LiveLoad): void {
    const { names, note } = PLACES[settings.policy];
    write(this.#card.querySelector('.note')!, note.replace(/\s+/g, ' '));
    this.#card.querySelectorAll('.legend [data-place]').forEach((item, place) => {
      const name = names[place]!;
      write(item.querySelector('span')!, name);
      (item as HTMLElement).hidden = name === '';
    });
  }

  #count({ settings }: LiveLoad, count: number, moves: number): void {
    const counts = [0, 0, 0, 0];
    for (let rank = 0; rank < count; rank++) {
      counts[this.#places[rank]!]!++;
    }
    this.#card.querySelectorAll('.legend [data-place] b').forEach((item, place) => {
      write(item, counts[place]!.toLocaleString('en'));
    });
    const details = this.#card.querySelector('details')!;
    if (details.open) {
      const names = [...PLACES[settings.policy].names, 'not cached'];
      const rows = names
        .map((name, place) => [name, `${counts[place]}`, share(counts[place]!, count)])
        .filter(([name]) => name !== '');
      rows.push(['moved since the last update', `${moves}`, share(moves, count)]);
      fillTable(details.querySelector('table')!, ['place', 'pages', 'share'], rows);
    }
  }
}

function share(part: number, whole: number): string {
  return `${((100 * part) / whole).toFixed(0)} %`;
}
