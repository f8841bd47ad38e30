/** The stampede panel. Three caches get the same requests, and each has its own database. */

import '../../style/live.css';
import { drawingMs, every } from '../shell/frames';
import { Panel } from '../shell/panel';
import { PAUSED_NOTE, setOutdatedByPause } from '../shell/paused-note';
import { ratioScale, sayMeaning, slider, type Slider } from '../shell/slider';
import { showTrouble } from '../shell/trouble';
import { CONNECTION_WAIT_SECONDS, CONNECTIONS } from './database';
import { laneMarkup, LaneView } from './lane-view';
import { LANES, TIMEOUT_SECONDS, TTL_SECONDS } from './lanes';
import { HOT_KEYS, SAMPLE_MS, SLOW_MS, type Order, type Sample } from './protocol';

/** The time that the charts and the figures cover. */
const SPAN_MS = 30_000;
/** The extra time that is simulated before the charts begin, to fill the caches. */
const WARM_UP_MS = 5_000;
/** How many times longer a query takes in a slow database. */
const SLOWDOWN = 10;

/**
 * With these defaults, the `get` and `set` lane recovers between stampedes. With more load it may
 * not.
 */
const SLIDERS: readonly Slider[] = [
  { name: 'rate', label: 'Requests per second', min: 0, max: 100, value: 65 },
  { name: 'query', label: 'Time of a query', min: 50, max: 1_000, step: 50, value: 250 },
];

const toggle = (name: string, label: string): string =>
  `<button type="button" class="${name}" aria-pressed="false">${label}</button>`;

/** The panel at the address `#/stampede`. */
export class StampedePanel extends Panel {
  /** The element's name. */
  static readonly tag = 'stampede-panel';

  protected readonly markup = `
    <header>
      <h1>Stampede</h1>
      <p class="lead">When a hot key expires, every request for it goes to the database, unless
        they share one load. Three real caches get the same requests. Their databases and the
        clock are simulated.</p>
    </header>
    <div class="buttons incidents">
      <button type="button" class="expire">Expire the hot keys</button>
      ${toggle('slow', 'Slow database')}${toggle('down', 'Database down')}
      ${toggle('pause', 'Pause')}
    </div>
    ${PAUSED_NOTE}
    <div class="lanes">${LANES.map(laneMarkup).join('')}</div>
    <form class="traffic" autocomplete="off">
      ${SLIDERS.map(slider).join('')}
    </form>
    <p class="note">The figures cover the last ${SPAN_MS / 1000} seconds. The requests ask for
      ${HOT_KEYS} keys with a TTL of ${TTL_SECONDS} s. A request is slow after ${SLOW_MS} ms, and
      its caller gives up after ${TIMEOUT_SECONDS} s. Each database has ${CONNECTIONS} connections,
      and a query waits up to ${CONNECTION_WAIT_SECONDS} s for one. A slow database takes
      ${SLOWDOWN} times as long, and one that is down answers with errors.
      <a href="../caching/loading.html" target="_top">Read about loading and stale values</a>.</p>`;

  /** The samples of the last {@link SPAN_MS}, the newest last. */
  #samples: readonly Sample[] = [];
  /** Whether the worker has an order that it has not answered yet. */
  #isBusy = false;
  /** Whether the visitor has asked to expire the keys since the last order. */
  #expires = false;

  protected start(signal: AbortSignal): void {
    const scale = { top: () => this.#top(), unit: '' };
    const cards = this.querySelectorAll('.lane');
    const views = LANES.map((lane, at) => new LaneView(cards[at]!, lane, scale, signal));
    const draw = (): void => {
      views.forEach((view, at) => {
        view.draw(this.#samples.map((sample) => sample[at]!));
      });
    };
    const worker = new Worker(new URL('./stampede-worker.ts', import.meta.url), { type: 'module' });
    worker.onmessage = ({ data }: MessageEvent<Sample[]>) => {
      this.#isBusy = false;
      this.#samples = [...this.#samples, ...data].slice(-SPAN_MS / SAMPLE_MS);
      draw();
    };
    worker.onerror = ({ message }) => {
      showTrouble(message);
    };
    signal.addEventListener('abort', () => {
      worker.terminate();
    });
    this.#order(worker, WARM_UP_MS + SPAN_MS);
    const stepMs = drawingMs();
    every(stepMs, signal, () => {
      const isPaused = document.hidden || this.#isPressed('.pause');
      if (!isPaused && !this.#isBusy) {
        this.#order(worker, stepMs);
      }
    });
    // A table that is opened during a pause has to be filled, too.
    this.addEventListener('toggle', draw, { capture: true, signal });
    this.#listenToControls();
  }

  #listenToControls(): void {
    const noteChange = (): void => {
      setOutdatedByPause(this, this.#isPressed('.pause'));
    };
    this.listen('form', 'input', () => {
      this.#traffic();
      noteChange();
    });
    this.listen('.expire', 'click', () => {
      this.#expires = true;
      noteChange();
    });
    for (const button of ['.slow', '.down', '.pause']) {
      this.listen(button, 'click', () => {
        this.find(button).setAttribute('aria-pressed', String(!this.#isPressed(button)));
        setOutdatedByPause(this, button !== '.pause' && this.#isPressed('.pause'));
      });
    }
  }

  /** Makes the worker simulate `ms` milliseconds with the current settings. */
  #order(worker: Worker, ms: number): void {
    const { requestsPerSecond, queryMs } = this.#traffic();
    const order: Order = {
      samples: ms / SAMPLE_MS,
      requestsPerSecond,
      queryMs: this.#isPressed('.slow') ? SLOWDOWN * queryMs : queryMs,
      isDown: this.#isPressed('.down'),
      expires: this.#expires,
    };
    this.#expires = false;
    this.#isBusy = true;
    worker.postMessage(order);
  }

  /** Reads the sliders, and shows each one's value next to it. */
  #traffic(): { requestsPerSecond: number; queryMs: number } {
    const requestsPerSecond = ratioScale(this.field('rate'), 10, 1_000);
    const queryMs = Number(this.field('query').value);
    sayMeaning(this.field('rate'), requestsPerSecond.toLocaleString('en'));
    sayMeaning(this.field('query'), `${queryMs.toLocaleString('en')} ms`);
    return { requestsPerSecond, queryMs };
  }

  #isPressed(button: string): boolean {
    return this.find(button).getAttribute('aria-pressed') === 'true';
  }

  /** Returns the upper end of the charts. It is the same for all, so that they can be compared. */
  #top(): number {
    const peak = Math.max(1, ...this.#samples.flat().map(({ peak }) => peak));
    return 10 * Math.ceil(peak / 10);
  }
}

customElements.define(StampedePanel.tag, StampedePanel);
