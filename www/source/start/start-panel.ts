/** The first screen: `adaptive` beside LRU on the same requests, and the code for it. */

import { TTLCache } from 'tidecache';

import { CODE_BOX, copyOnClick } from '../shell/code';
import { drawingMs, every } from '../shell/frames';
import { Panel } from '../shell/panel';
import { pathThrough } from '../shell/svg';
import { fillTable, write } from '../shell/table';
import { showTrouble } from '../shell/trouble';
import { seeded, zipf } from '../work/random';

const SAMPLES = 120;
const REQUESTS_A_SAMPLE = 200;
const PAGES = 600;
const CAPACITY = 120;
/** Every so manieth request is a crawler's, for a page that nobody asks for again. */
const CRAWLER_EVERY = 5;
const POLICIES = ['adaptive', 'lru'] as const;

const CODE = `import { TTLCache } from 'tidecache';

const pages = new TTLCache({ maxSize: ${CAPACITY}, evictionPolicy: 'adaptive' });
const page = await pages.getOrSet(url, () => render(url));
console.log(pages.getStats().hitRate);`;

/** The hit rates of one moment in percent, in the order of the policies. */
type Rates = readonly number[];

/** The panel at the address `#/`. */
export class StartPanel extends Panel {
  /** The element's name. */
  static readonly tag = 'start-panel';

  protected readonly markup = `
    <section class="promise">
      <h1>More hits from a cache of the same size.</h1>
      <p class="lead">Tidecache is one cache for pages, servers and clusters. Its policy
        <code>adaptive</code> keeps what is asked for often, where LRU keeps what came last.</p>
    </section>
    <section class="card tide" aria-labelledby="tide-title">
      <div class="reading">
        <h2 id="tide-title">Hit rate, now</h2>
        <div class="pair">
          <p><span class="figure"><span class="rate">0.0</span><span class="unit">%</span></span>
            <span class="key">adaptive</span></p>
          <p class="rival"><span class="figure"><span class="rate">0.0</span><span
            class="unit">%</span></span> <span class="key">LRU</span></p>
        </div>
      </div>
      <figure>
        <div class="plot">
          <svg class="line" viewBox="0 0 ${SAMPLES - 1} 100" preserveAspectRatio="none" role="img"
          aria-label="The hit rates of adaptive and LRU over the last requests">
          <path class="grid" d="M0 25H${SAMPLES}M0 50H${SAMPLES}M0 75H${SAMPLES}" />
          <path class="area" /><path class="surface" /><path class="below" />
        </svg><span aria-hidden="true">75 %</span><span aria-hidden="true">50 %</span>
          <span aria-hidden="true">25 %</span></div>
        <figcaption><span>${ago(SAMPLES)}</span><span>now</span></figcaption>
        <details><summary>Show as a table</summary>
          <table class="numbers"><caption class="unseen">Hit rates</caption></table>
        </details>
      </figure>
      <div class="reading">
        <p class="note">Two caches of ${CAPACITY} entries in this page get the same requests:
          for ${PAGES} pages, some far more popular than others (Zipf 0.9), and one in
          ${CRAWLER_EVERY} from a crawler, for a page that nobody asks for again.</p>
        <button type="button" class="pause" aria-pressed="false">Pause</button>
      </div>
    </section>
    <section class="card" aria-labelledby="code-title">
      <h2 id="code-title">The code</h2>
      ${CODE_BOX}
    </section>
    <ul class="ways">
      <li><a href="#/live">Tune a live cache</a>
        <span>Set its capacity, lifetime and eviction policy, and copy the code.</span></li>
      <li><a href="#/policies">Compare eviction policies</a>
        <span>Run seven policies on a workload or on your own request log.</span></li>
      <li><a href="#/cluster">Break a cluster</a>
        <span>Kill, pause and disconnect nodes while reads and writes go on.</span></li>
    </ul>`;

  #samples: Rates[] = [];
  #paused = false;

  protected start(signal: AbortSignal): void {
    const caches = POLICIES.map(
      (evictionPolicy) => new TTLCache<string>({ maxSize: CAPACITY, evictionPolicy }),
    );
    const draw = zipf(PAGES, 0.9, seeded(7));
    let requests = 0;
    const sample = (): Rates => {
      const keys = Array.from({ length: REQUESTS_A_SAMPLE }, () =>
        ++requests % CRAWLER_EVERY === 0 ? `old/${requests}` : `page/${draw()}`,
      );
      return caches.map(({ sync }) => {
        let hits = 0;
        for (const key of keys) {
          if (sync.get(key) === undefined) {
            sync.set(key, key);
          } else {
            hits++;
          }
        }
        return (100 * hits) / keys.length;
      });
    };
    const life = new AbortController();
    every(drawingMs(), life.signal, () => {
      if (this.#paused) {
        return;
      }
      try {
        // The first drawing fills the picture.
        const more = Array.from({ length: requests === 0 ? SAMPLES : 1 }, sample);
        this.#samples = [...this.#samples, ...more].slice(-SAMPLES);
        this.#draw();
      } catch (error) {
        // What goes wrong, such as a page that may not compile WebAssembly, is said once.
        life.abort();
        showTrouble(error);
      }
    });
    signal.addEventListener('abort', () => {
      life.abort();
      caches.forEach((cache) => void cache.close());
    });
    this.listen('.pause', 'click', () => {
      this.#paused = !this.#paused;
      this.find('.pause').setAttribute('aria-pressed', String(this.#paused));
    });
    write(this.find('.code pre'), CODE);
    copyOnClick(this.find('.copy'), () => CODE, signal);
  }

  #draw(): void {
    const samples = this.#samples;
    const smooth = samples.map((_, at): Rates => {
      const recent = samples.slice(Math.max(0, at - 7), at + 1);
      return POLICIES.map((_, policy) => mean(recent.map((rates) => rates[policy]!)));
    });
    const [ours = [], rival = []] = POLICIES.map((_, policy) =>
      smooth.map((rates, at) => [at, 100 - rates[policy]!] as const),
    );
    this.find('.surface').setAttribute('d', pathThrough(ours));
    this.find('.below').setAttribute('d', pathThrough(rival));
    this.find('.area').setAttribute('d', `${pathThrough([...ours, ...rival.reverse()])}Z`);
    this.querySelectorAll('.rate').forEach((place, policy) => {
      write(place, smooth.at(-1)![policy]!.toFixed(1));
    });
    if (this.find<HTMLDetailsElement>('details').open) {
      const back = (at: number): string => ago(smooth.length - 1 - at);
      const rows = smooth.map((rates, at) => [back(at), ...rates.map((r) => `${r.toFixed(1)} %`)]);
      const few = rows.filter((_, at) => (smooth.length - 1 - at) % 12 === 0).reverse();
      fillTable(this.find<HTMLTableElement>('table'), ['when', 'adaptive', 'LRU'], few);
    }
  }
}

function ago(samples: number): string {
  return `${(samples * REQUESTS_A_SAMPLE).toLocaleString('en')} requests ago`;
}

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0) / numbers.length;
}

customElements.define(StartPanel.tag, StartPanel);
