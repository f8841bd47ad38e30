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
      <div class="scroll" tabindex="0" role="region" aria-label="What was measured">
        <table class="numbers"><caption class="unseen">Nanoseconds an operation</caption></table>
      </div>
    </section>`;

  #worker: Worker | undefined;
  #measured: Measured[] = [];

  protected start(signal: AbortSignal): void {
    this.listen('form', 'submit', (event) => {
      event.preventDefault();
      this.#run(Number(this.field('entries').value));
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
    this.#run(Number(this.field('entries').value));
  }

  #run(size: number): void {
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
      this.#measured.push(data);
      const done = this.#measured.length;
      write(this.find('.told'), `${done} of ${total} measurements.`);
      this.#show();
      if (done === total) {
        this.#stop();
        const said = `${ROUNDS} rounds; the table has the medians, the least and the greatest.`;
        write(this.find('.told'), said);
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
    const rows = CELLS.flatMap((cell) =>
      CONTESTANTS.map((who) => {
        const times = this.#timesOf(cell, who);
        const peer = this.#timesOf(cell, 'lru-cache');
        // A ratio compares two runs of the same round.
        const rounds = times.slice(0, peer.length);
        const ratios = sorted(rounds.map((time, round) => peer[round]! / time));
        return { cell, who, times: sorted(times), ratios };
      }),
    );
    fillTable(
      this.find('.card table'),
      ['nanoseconds an operation', 'median', 'spread', 'times as fast as lru-cache', 'spread'],
      rows.map(({ cell, who, times, ratios }) => [
        `${who}: ${WHAT[cell]}`,
        ...inWords(times, 0),
        ...(who === 'lru-cache' ? ['', ''] : inWords(ratios, 2)),
      ]),
    );
    const most = Math.max(1, ...rows.flatMap(({ times }) => times));
    const place = this.find('.bars');
    const width = widthFor(place);
    place.replaceChildren(
      ...CELLS.map((cell) => {
        const figure = document.createElement('figure');
        const caption = document.createElement('figcaption');
        caption.textContent = `${WHAT[cell]}: shorter is faster`;
        const mine = rows.filter((row) => row.cell === cell);
        figure.append(caption, drawBars(mine, most, width));
        return figure;
      }),
    );
  }

  #timesOf(cell: string, who: string): number[] {
    return this.#measured
      .filter((one) => one.cell === cell && one.who === who)
      .sort((left, right) => left.round - right.round)
      .map(({ nanoseconds }) => nanoseconds);
  }
}

/** Draws a bar for each cache's median time, with a line from its minimum to its maximum. */
function drawBars(
  rows: readonly { who: string; times: readonly number[] }[],
  most: number,
  width: number,
): SVGSVGElement {
  const [step, left] = [30, 135];
  const svg = shape('svg', {
    viewBox: `0 0 ${width} ${rows.length * step}`,
    role: 'img',
    'aria-label': rows.map(({ who, times }) => `${who} ${inWords(times, 0)[0]} ns`).join(', '),
  });
  const x = (time: number): number => (time / most) * (width - left - 10);
  rows.forEach(({ who, times }, at) => {
    const y = at * step;
    const [least = 0, middle = 0, greatest = 0] = [times[0], median(times), times.at(-1)];
    svg.append(
      shape('text', { x: 0, y: y + 19 }, who),
      shape('rect', {
        x: left,
        y: y + 6,
        width: x(middle),
        height: 18,
        class: who === 'lru-cache' ? 'peer' : 'ours',
      }),
      shape('path', { d: `M${left + x(least)} ${y + 15}H${left + x(greatest)}` }),
    );
  });
  return svg;
}

function sorted(numbers: readonly number[]): number[] {
  return [...numbers].sort((left, right) => left - right);
}

/** Returns the median of sorted numbers, or `undefined` if there are none. */
function median(numbers: readonly number[]): number | undefined {
  return numbers[Math.floor(numbers.length / 2)];
}

/** Formats the median and the range of sorted numbers, with `digits` decimal places. */
function inWords(numbers: readonly number[], digits: number): [string, string] {
  const [least, greatest] = [numbers[0], numbers.at(-1)];
  if (least === undefined || greatest === undefined) {
    return ['', ''];
  }
  const spread = `${least.toFixed(digits)} to ${greatest.toFixed(digits)}`;
  return [median(numbers)!.toFixed(digits), spread];
}

customElements.define(BenchmarksPanel.tag, BenchmarksPanel);
