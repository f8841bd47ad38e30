/** The benchmarks panel, which compares Tidecache with lru-cache in the visitor's browser. */

import '../../style/live.css';
import { Panel } from '../shell/panel';
import { shape, widthFor } from '../shell/svg';
import { fillTable, write } from '../shell/table';
import { CELLS, CONTESTANTS, type BenchJob, type Measured } from './bench-worker-types';

const ROUNDS = 7;
const WHAT = {
  hit: 'hits',
  mix: 'reads, a set after each miss',
  evict: 'sets that evict',
} as const;

/** The results of one cache in one case. */
interface Row {
  readonly who: Measured['who'];
  /** The nanoseconds an operation in each round, sorted. */
  readonly times: readonly number[];
  /** The median time and how many times as fast as lru-cache that is, as text, or `''`. */
  readonly time: string;
  readonly ratio: string;
}

/** The panel at the address `#/benchmarks`. */
export class BenchmarksPanel extends Panel {
  /** The element's name. */
  static readonly tag = 'benchmarks-panel';

  protected readonly markup = `
    <header>
      <h1>Benchmarks</h1>
      <p class="lead">The synchronous calls compared with <code>lru-cache</code>, both with a TTL,
        in your browser. Other programs and tabs slow both down; the spread says how much.
        The manual has <a href="../benchmarks.html" target="_top">the project's figures</a>.</p>
    </header>
    <section class="card" aria-labelledby="run-title">
      <h2 id="run-title">Your browser</h2>
      <form class="buttons" autocomplete="off">
        <label for="entries">Entries</label>
        <select id="entries" name="entries"><option value="1000">1,000</option>
          <option value="10000" selected>10,000</option><option value="100000">100,000</option>
        </select>
        <button type="submit" class="first">Run again</button>
        <button type="button" class="cancel" disabled>Cancel</button>
      </form>
      <p class="note told" role="status">Warming up.</p>
      <div class="bars" tabindex="0" role="region" aria-label="The figures"></div>
      <p class="note key-to-bars">A bar is the median time of an operation, and its line goes from
        the fastest round to the slowest. The factor is the median of lru-cache divided by that of
        the bar, so above 1 is faster than lru-cache.</p>
      <div class="scroll" tabindex="0" role="region" aria-label="What was measured">
        <table class="numbers"><caption class="unseen">Nanoseconds an operation</caption></table>
      </div>
    </section>`;

  #worker: Worker | undefined;
  #measured: Measured[] = [];

  protected start(signal: AbortSignal): void {
    this.listen('form', 'submit', (event) => {
      event.preventDefault();
      this.#run();
    });
    this.listen('form', 'input', () => {
      this.#run();
    });
    this.listen('.cancel', 'click', () => {
      this.#stop();
      write(this.find('.told'), 'Cancelled.');
    });
    addEventListener(
      'resize',
      () => {
        this.#show();
      },
      { signal },
    );
    signal.addEventListener('abort', () => {
      this.#worker?.terminate();
    });
    this.#run();
  }

  #run(): void {
    const size = Number(this.field('entries').value);
    this.#stop();
    this.#measured = [];
    this.find<HTMLButtonElement>('.cancel').disabled = false;
    const total = ROUNDS * CELLS.length * CONTESTANTS.length;
    // The bundler recognizes this exact pattern, and so finds the worker's file.
    const worker = new Worker(new URL('./bench-worker.ts', import.meta.url), { type: 'module' });
    this.#worker = worker;
    write(this.find('.told'), 'Warming up.');
    // Draw the empty results now, so that the layout does not shift later.
    this.#show();
    worker.onmessage = ({ data }: MessageEvent<Measured>) => {
      if (worker !== this.#worker) {
        return;
      }
      this.#measured.push(data);
      const done = this.#measured.length;
      write(this.find('.told'), `${done} of ${total} measurements.`);
      this.#show();
      if (done === total) {
        this.#stop();
        write(this.find('.told'), `${ROUNDS} rounds; ${size.toLocaleString('en')} entries.`);
      }
    };
    worker.onerror = ({ message }) => {
      this.#stop();
      write(this.find('.told'), message);
    };
    const job: BenchJob = { size, rounds: ROUNDS };
    worker.postMessage(job);
  }

  #stop(): void {
    this.#worker?.terminate();
    this.#worker = undefined;
    this.find<HTMLButtonElement>('.cancel').disabled = true;
  }

  #show(): void {
    const cases = CELLS.map((cell) => ({ cell, rows: rowsOf(this.#measured, cell) }));
    fillTable(
      this.find('.card table'),
      ['nanoseconds an operation', 'median', 'spread', 'times as fast as lru-cache'],
      cases.flatMap(({ cell, rows }) =>
        rows.map(({ who, times, time, ratio }) => [
          `${who}: ${WHAT[cell]}`,
          time,
          time && `${times[0]!.toFixed(1)} to ${times.at(-1)!.toFixed(1)}`,
          ratio,
        ]),
      ),
    );
    const place = this.find('.bars');
    const width = widthFor(place);
    place.replaceChildren(
      ...cases.map(({ cell, rows }) => {
        const figure = document.createElement('figure');
        const caption = document.createElement('figcaption');
        caption.textContent = `${WHAT[cell]}: shorter is faster`;
        figure.append(caption, drawBars(rows, width));
        return figure;
      }),
    );
  }
}

/** Returns the results of a case, from the rounds that all caches have finished. */
function rowsOf(measured: readonly Measured[], cell: Measured['cell']): Row[] {
  const ofCell = measured.filter((one) => one.cell === cell);
  const rounds = Math.floor(ofCell.length / CONTESTANTS.length);
  const timesOf = (who: Measured['who']): number[] =>
    ofCell
      .filter((one) => one.who === who && one.round < rounds)
      // Round first, so that the ratio is that of the numbers on screen.
      .map(({ nanoseconds }) => Math.round(10 * nanoseconds) / 10)
      .sort((left, right) => left - right);
  const peer = median(timesOf('lru-cache'));
  return CONTESTANTS.map((who) => {
    const times = timesOf(who);
    const time = median(times);
    const hasRatio = who !== 'lru-cache' && time > 0;
    return {
      who,
      times,
      time: rounds === 0 ? '' : time.toFixed(1),
      ratio: hasRatio ? (peer / time).toFixed(2) : '',
    };
  });
}

/**
 * Draws a bar for each cache's median time, with its numbers above it. The medians set the scale,
 * because one slow round would shrink all bars. So the line of the spread may end at the edge.
 */
function drawBars(rows: readonly Row[], width: number): SVGSVGElement {
  const step = 40;
  const numbersOf = ({ time, ratio }: Row): string =>
    `${time && `${time} ns`}${ratio && `, ${ratio} \u00d7 as fast`}`;
  const svg = shape('svg', {
    viewBox: `0 0 ${width} ${rows.length * step}`,
    role: 'img',
    'aria-label': rows.map((row) => `${row.who} ${numbersOf(row)}`).join('; '),
  });
  const most = 1.5 * Math.max(1, ...rows.map(({ times }) => median(times)));
  const x = (time = 0): number => width * Math.min(1, time / most);
  rows.forEach((row, at) => {
    const { who, times } = row;
    const y = at * step;
    const kind = who === 'lru-cache' ? 'peer' : 'ours';
    svg.append(
      shape('text', { x: 0, y: y + 17 }, who),
      shape('text', { x: 136, y: y + 17, class: 'number' }, numbersOf(row)),
      shape('rect', { x: 0, y: y + 22, width: x(median(times)), height: 14, class: kind }),
      shape('path', { d: `M${x(times[0])} ${y + 29}H${x(times.at(-1))}` }),
    );
  });
  return svg;
}

/** Returns the median of sorted numbers, or 0 if there are none. */
function median(numbers: readonly number[]): number {
  return numbers[Math.floor(numbers.length / 2)] ?? 0;
}

customElements.define(BenchmarksPanel.tag, BenchmarksPanel);
