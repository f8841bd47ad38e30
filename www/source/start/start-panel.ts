/** The first screen: what Tidecache is, its code, and `adaptive` against LRU. */

import { TTLCache } from 'tidecache';

import { CODE_BOX, copyOnClick, showCode } from '../shell/code';
import { drawingMs, every } from '../shell/frames';
import { Panel } from '../shell/panel';
import { pathThrough } from '../shell/svg';
import { fillTable, write } from '../shell/table';
import { showTrouble } from '../shell/trouble';
import { seeded, zipf } from '../work/random';

/** The install command of the package's README. The build fills it in. */
declare const INSTALL_COMMAND: string;

/** The URL hash that opens the saved cache, so that a reload or another tab shows it too. */
const SAVED = '#/?saved';

const SAMPLES = 120;
const REQUESTS_A_SAMPLE = 200;
const PAGES = 600;
const CAPACITY = 120;
/** Every nth request is from a crawler, for a page that is never requested again. */
const CRAWLER_EVERY = 5;
const POLICIES = ['adaptive', 'lru'] as const;

const CODE = `import { TTLCache } from 'tidecache';

const pages = new TTLCache({
  maxSize: ${CAPACITY},
  evictionPolicy: 'adaptive',
});
// Concurrent misses share one load.
await pages.getOrSet(url, render);`;

/** The hit rates of one sample in percent, in the order of `POLICIES`. */
type Rates = readonly number[];

/** The panel at the address `#/`. */
export class StartPanel extends Panel {
  /** The element's name. */
  static readonly tag = 'start-panel';

  protected readonly markup = `
    <section class="promise">
      <h1>Cache slow queries, API calls and HTTP responses.</h1>
      <p class="lead">Tidecache is a Rust core compiled to WebAssembly, with a TypeScript API of
        Promise-returning classes for Node and browsers. It is also a Rust crate. It caches in
        memory, on Redis or on its own nodes. <a href="#/stampede">See it stop a stampede</a>.</p>
    </section>
    <section class="card tide" aria-labelledby="tide-title">
      <div class="reading">
        <h2 id="tide-title">Hit rate at the same size</h2>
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
        <p class="note">Two caches of ${CAPACITY} entries get the same requests for ${PAGES} pages,
          some far more popular than others (Zipf 0.9). One request in ${CRAWLER_EVERY} is from a
          crawler, for a page that is never requested again. <a href="#/live">Tune a live cache</a>,
          or <a href="#/policies">compare all seven eviction policies</a>.</p>
        <button type="button" class="pause" aria-pressed="false">Pause</button>
      </div>
    </section>
    <section class="card install" aria-labelledby="code-title">
      <h2 id="code-title">Install it from a clone</h2>
      <pre class="command">${INSTALL_COMMAND.replaceAll('/', '/<wbr>')}</pre>
      ${CODE_BOX}
    </section>
    <ul class="ways">
      <li><a href="../http/browser-cache.html" target="_top">Survive a reload, sync across tabs</a>
        <span>Entries are saved in IndexedDB, and a delete reaches every tab.</span>
        <button type="button" class="try">Try it here</button>
        <div class="saved" hidden>
          <p role="status"></p>
          <p class="buttons"><button type="button" class="load">Load</button>
            <button type="button" class="delete">Delete</button>
            <a href="${SAVED}" target="_blank">Open a second tab</a></p>
        </div></li>
      <li><a href="../http/service-worker.html" target="_top">Make an app work offline</a>
        <span>A service worker serves this playground: disconnect and reload to try it.</span></li>
      <li><a href="#/cluster">Read with a quorum</a>
        <span>Kill and disconnect nodes in web workers while reads and writes go on.</span></li>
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
        // The first update generates enough samples to fill the chart.
        const more = Array.from({ length: requests === 0 ? SAMPLES : 1 }, sample);
        this.#samples = [...this.#samples, ...more].slice(-SAMPLES);
        this.#draw();
      } catch (error) {
        // Stop, so that an error such as blocked WebAssembly compilation is shown only once.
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
    showCode(this.find('.code pre'), CODE);
    copyOnClick(this.find('.copy'), () => CODE, signal);
    this.listen('.try', 'click', () => {
      history.replaceState(null, '', SAVED);
      this.#openSaved(signal);
      this.find('.load').focus();
    });
    if (location.hash === SAVED) {
      this.#openSaved(signal);
    }
  }

  /** Opens the saved cache. The dynamic import keeps persistence out of the initial bundle. */
  #openSaved(signal: AbortSignal): void {
    const place = this.find('.saved');
    this.find('.try').hidden = true;
    place.hidden = false;
    import('./saved-cache')
      .then(({ runSaved }) => {
        runSaved(place, signal);
      })
      .catch(showTrouble);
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
