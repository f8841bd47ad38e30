/** The card of one lane: its chart, its figures, its code and its table. */

import { showCode } from '../shell/code';
import { LiveChart, type Scale } from '../shell/live-chart';
import { fillTable, write } from '../shell/table';
import { codeOf, type Lane } from './lanes';
import { SAMPLE_MS, type Counts } from './protocol';

/** The time that one row of the table covers. */
const ROW_SECONDS = 5;

const figure = (name: keyof Counts, label: string): string =>
  `<div><dt>${label}</dt><dd data-count="${name}">0</dd></div>`;

/** Returns the markup of the lane at this position. */
export function laneMarkup({ title }: Lane, at: number): string {
  return `<section class="card lane" aria-labelledby="lane-${at}">
    <h2 id="lane-${at}">${title}</h2>
    <p class="note">Queries running or waiting, over 30 seconds</p>
    <div class="chart" role="img" aria-label="The queries over the last half minute"></div>
    <dl class="counts">
      ${figure('queries', 'queries sent')}${figure('slow', 'slow requests')}
      ${figure('failed', 'failed requests')}${figure('oldestMs', 'oldest answer')}
    </dl>
    <details class="program"><summary>Code</summary><div class="code"><pre></pre></div></details>
    <details class="history"><summary>Show as a table</summary>
      <table class="numbers"><caption class="unseen">${title}: queries and requests</caption>
      </table>
    </details>
  </section>`;
}

/** Draws a lane into its card. */
export class LaneView {
  readonly #card: Element;
  readonly #chart: LiveChart;

  constructor(card: Element, lane: Lane, scale: Scale, signal: AbortSignal) {
    const line = { label: 'queries', color: lane.color, isFilled: true };
    this.#card = card;
    this.#chart = new LiveChart(card.querySelector('.chart')!, [line], scale, signal);
    showCode(card.querySelector('pre')!, codeOf(lane));
    // Collapse the code if the lanes are stacked, to keep the charts close. live.css has this width
    // too.
    const program = card.querySelector<HTMLDetailsElement>('.program')!;
    program.open = matchMedia('(min-width: 70rem)').matches;
  }

  /** Draws the history of the lane's counts, which has the newest last. */
  draw(history: readonly Counts[]): void {
    const moments = history.map((_, at) => ((at + 1 - history.length) * SAMPLE_MS) / 1000);
    this.#chart.draw([moments, history.map(({ peak }) => peak)]);
    const total = sum(history);
    const texts = describe(total);
    for (const place of this.#card.querySelectorAll<HTMLElement>('[data-count]')) {
      const name = place.dataset['count'] as keyof Counts;
      write(place, texts[name]);
      place.classList.toggle('none', total[name] === 0);
    }
    if (this.#card.querySelector<HTMLDetailsElement>('.history')!.open) {
      this.#fillTable(history);
    }
  }

  #fillTable(history: readonly Counts[]): void {
    const perRow = (ROW_SECONDS * 1000) / SAMPLE_MS;
    const rows: string[][] = [];
    for (let end = history.length; end >= perRow; end -= perRow) {
      const texts = describe(sum(history.slice(end - perRow, end)));
      const { peak, queries, slow, failed, oldestMs } = texts;
      const ago = rows.length * ROW_SECONDS;
      rows.push([`${ago}–${ago + ROW_SECONDS}`, peak, queries, slow, failed, oldestMs]);
    }
    const headings = ['seconds ago', 'most at once', 'sent', 'slow', 'failed', 'oldest'];
    fillTable(this.#card.querySelector('table')!, headings, rows);
  }
}

/** Combines the counts of several samples. */
function sum(history: readonly Counts[]): Counts {
  const add = (name: 'queries' | 'slow' | 'failed'): number =>
    history.reduce((total, counts) => total + counts[name], 0);
  const ages = history.flatMap(({ oldestMs }) => oldestMs ?? []);
  return {
    queries: add('queries'),
    peak: Math.max(...history.map(({ peak }) => peak)),
    slow: add('slow'),
    failed: add('failed'),
    oldestMs: ages.length === 0 ? undefined : Math.max(...ages),
  };
}

function describe({ queries, peak, slow, failed, oldestMs }: Counts): Record<keyof Counts, string> {
  return {
    queries: queries.toLocaleString('en'),
    peak: peak.toLocaleString('en'),
    slow: slow.toLocaleString('en'),
    failed: failed.toLocaleString('en'),
    oldestMs: oldestMs === undefined ? 'none' : `${(oldestMs / 1000).toFixed(1)} s`,
  };
}
