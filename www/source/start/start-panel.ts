/** The first screen: what it is, how to have it, and a cache at work. */

import { TTLCache } from 'tidecache';

import { copyOnClick } from '../shell/code';
import { drawingMs, every, onFrames } from '../shell/frames';
import { Panel } from '../shell/panel';
import { pathThrough } from '../shell/svg';
import { fillTable, write } from '../shell/table';
import { showTrouble } from '../shell/trouble';
import { seeded, zipf } from '../work/random';

const SAMPLES = 120;
const REQUESTS_A_FRAME = 12;
const PAGES = 600;
const CAPACITY = 120;

/** The panel at the address `#/`. */
export class StartPanel extends Panel {
  /** The element's name. */
  static readonly tag = 'start-panel';

  protected readonly markup = `
    <section class="promise">
      <h1>One cache for every JavaScript runtime, from one page to a cluster.</h1>
      <div class="install">
        <code>npm install tidecache</code>
        <button type="button" class="copy">Copy</button>
        <span class="note" role="status"></span>
      </div>
    </section>
    <section class="card tide" aria-labelledby="tide-title">
      <div class="reading">
        <h2 id="tide-title">Hit rate, now</h2>
        <p class="figure"><span class="rate">0.0</span><span class="unit">%</span></p>
      </div>
      <figure>
        <div class="plot">
          <svg class="line" viewBox="0 0 ${SAMPLES - 1} 100" preserveAspectRatio="none" role="img"
          aria-label="The hit rate over the last half minute">
          <path class="grid" d="M0 25H${SAMPLES}M0 50H${SAMPLES}M0 75H${SAMPLES}" />
          <path class="area" /><path class="surface" />
        </svg><span aria-hidden="true">75 %</span><span aria-hidden="true">50 %</span>
          <span aria-hidden="true">25 %</span></div>
        <figcaption><span>30 s ago</span><span>now</span></figcaption>
        <details><summary>Show as a table</summary>
          <table class="numbers"><caption class="unseen">Hit rate by time</caption></table>
        </details>
      </figure>
      <div class="reading">
        <p class="note">A <code>TTLCache</code> in this page with a capacity of ${CAPACITY} entries.
          Requests ask for ${PAGES} pages, some much more often than others (Zipf's law).</p>
        <button type="button" class="pause" aria-pressed="false">Pause</button>
      </div>
    </section>
    <ul class="ways">
      <li><a href="#/live">Tune a live cache</a>
        <span>Set its capacity, lifetime and eviction policy, and copy the code.</span></li>
      <li><a href="#/policies">Compare eviction policies</a>
        <span>Run seven policies on a workload or on your own request log.</span></li>
      <li><a href="#/cluster">Break a cluster</a>
        <span>Kill, pause and disconnect nodes while reads and writes go on.</span></li>
    </ul>`;

  #samples: number[] = [];
  #paused = false;

  protected start(signal: AbortSignal): void {
    const cache = new TTLCache<string>({ maxSize: CAPACITY, evictionPolicy: 'adaptive' });
    const draw = zipf(PAGES, 0.9, seeded(7));
    const { sync } = cache;
    let counted = { hits: 0, misses: 0 };
    // What goes wrong, such as a page that may not compile WebAssembly, is said once.
    const work = (): void => {
      for (let made = 0; made < REQUESTS_A_FRAME && !this.#paused; made++) {
        const key = `page/${draw()}`;
        if (sync.get(key) === undefined) {
          sync.set(key, key);
        }
      }
    };
    const life = new AbortController();
    signal.addEventListener('abort', () => {
      life.abort();
    });
    onFrames(life.signal, () => {
      try {
        work();
      } catch (error) {
        life.abort();
        showTrouble(error);
      }
    });
    every(drawingMs(), life.signal, () => {
      const { hits, misses } = cache.getStats();
      const reads = hits + misses - counted.hits - counted.misses;
      if (reads > 0) {
        this.#samples.push((100 * (hits - counted.hits)) / reads);
        this.#samples = this.#samples.slice(-SAMPLES);
        counted = { hits, misses };
        this.#draw();
      }
    });
    signal.addEventListener('abort', () => void cache.close());
    this.listen('.pause', 'click', () => {
      this.#paused = !this.#paused;
      this.find('.pause').setAttribute('aria-pressed', String(this.#paused));
    });
    copyOnClick(this.find('.copy'), () => 'npm install tidecache', signal);
  }

  #draw(): void {
    const samples = this.#samples;
    const first = SAMPLES - samples.length;
    const smooth = samples.map((_, at) => mean(samples.slice(Math.max(0, at - 7), at + 1)));
    const points = smooth.map((rate, at) => [first + at, 100 - rate] as const);
    const line = pathThrough(points);
    this.find('.surface').setAttribute('d', line);
    this.find('.area').setAttribute('d', `${line}V100H${first}Z`);
    write(this.find('.rate'), smooth.at(-1)!.toFixed(1));
    if (this.find<HTMLDetailsElement>('details').open) {
      const back = (at: number): string =>
        `${(((smooth.length - 1 - at) * drawingMs()) / 1000).toFixed(0)} s ago`;
      const rows = smooth.map((rate, at) => [back(at), `${rate.toFixed(1)} %`]);
      const few = rows.filter((_, at) => (smooth.length - 1 - at) % 12 === 0).reverse();
      fillTable(this.find<HTMLTableElement>('table'), ['time', 'hit rate'], few);
    }
  }
}

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0) / numbers.length;
}

customElements.define(StartPanel.tag, StartPanel);
