/** The policies panel. A worker replays one trace with every policy and with Belady's optimum. */

import { EvictionPolicy } from 'tidecache';

import '../../style/live.css';
import { UnknownLog, type Choice } from '../requests/format.mjs';
import type { Operation } from '../requests/operations.mjs';
import { setCleared } from '../shell/cleared';
import { CODE_BOX, callWith, copyOnClick, showCode } from '../shell/code';
import { onTheme } from '../shell/palette';
import { Panel } from '../shell/panel';
import { ratioScale, sayMeaning, slider } from '../shell/slider';
import { widthFor } from '../shell/svg';
import { fillTable, write } from '../shell/table';
import { describe } from '../shell/trouble';
import { drawCurves } from './curve';
import type { ReplayCell, ReplayJob } from './policies-worker';
import { LINES, percent, Results, verdict } from './results';
import { ChangedFile, generate, read, sizesFor, type Trace, type Workload } from './trace';

const DRAW_MS = 200;
const HEADINGS = ['capacity', ...LINES.map(({ label }) => label)];

const legend = LINES.map(({ label, color }) => `<li><i class="${color}"></i>${label}</li>`).join(
  '',
);

/** The panel at the address `#/policies`. */
export class PoliciesPanel extends Panel {
  /** The element's name. */
  static readonly tag = 'policies-panel';

  protected readonly markup = `
    <header>
      <h1>Compare eviction policies</h1>
      <p class="lead">Every policy of the package runs on one list of requests at eight capacities,
        in this page. Set a workload, or take your own request log: it is sent nowhere.</p>
    </header>
    <div class="beside">
      <section class="card result" aria-labelledby="curve-title">
        <h2 id="curve-title">Miss rate by capacity</h2>
        <p class="doubts" role="status"></p>
        <ul class="legend">${legend}</ul>
        <div class="curves"></div>
        <p class="verdict" role="status">Running.</p>
      </section>
      <form class="card" autocomplete="off">
        <fieldset>
          <legend>Workload</legend>
          <div class="field"><label for="kind">Kind</label>
            <select id="kind" name="kind">
              <option value="zipf">Popular and rare keys (Zipf)</option>
              <option value="scan">The same, with scans</option>
              <option value="loop">A loop over all keys</option>
              <option value="drift">Popularity that drifts</option>
            </select></div>
          ${slider({ name: 'keys', label: 'Keys', min: 0, max: 100, value: 50 })}
          ${slider({ name: 'skew', label: 'Skew', min: 0, max: 1.4, step: 0.05, value: 0.8 })}
          ${slider({ name: 'requests', label: 'Requests', min: 0, max: 100, value: 35 })}
          <p class="note unused" hidden>Not used while a file is chosen. A change here removes the
            file.</p>
        </fieldset>
        <div class="buttons">
          <button type="submit" class="first run">Run</button>
          <button type="button" class="cancel" disabled>Cancel</button>
        </div>
        <progress value="0" max="1" aria-label="Runs that are over"></progress>
        <p class="note told" role="status"></p>
        <fieldset>
          <legend>Or your own requests</legend>
          <div class="field">
            <label for="file">A file: the log of a server, CSV, JSON lines, or one key per
              line</label>
            <input id="file" name="file" type="file" />
          </div>
          <p class="note">Or drop it anywhere on this panel. A million requests at most.</p>
          <div class="field">
            <label for="column">Column with the key</label>
            <select id="column" name="column" disabled><option value="">Automatic</option></select>
          </div>
          <div class="field">
            <label for="header">First row</label>
            <select id="header" name="header" disabled>
              <option value="">Automatic</option>
              <option value="yes">A header</option>
              <option value="no">A request</option>
            </select>
          </div>
          <fieldset class="reads" hidden>
            <legend>Operations that count as reads</legend>
            <div class="buttons"></div>
          </fieldset>
          <p class="note taken" role="status"></p>
          <button type="button" class="remove" hidden>Remove the file</button>
        </fieldset>
      </form>
      <div>
        <section class="card" aria-labelledby="numbers-title">
          <h2 id="numbers-title">The numbers</h2>
          <div class="scroll" tabindex="0" role="region" aria-label="The numbers of the figure">
            <table class="numbers"><caption>The share of requests that miss</caption></table>
          </div>
          <div class="buttons exports">
            <button type="button" value="csv" disabled>Save as CSV</button>
            <button type="button" value="svg" disabled>Save as SVG</button>
            <button type="button" value="url" disabled>Copy the address</button>
          </div>
        </section>
        <section class="card" aria-labelledby="code-title">
          <h2 id="code-title">The code for the best policy</h2>
          ${CODE_BOX}
        </section>
      </div>
    </div>`;

  #file: File | undefined;
  /** Whether the file has changed on the disk, so that the visitor has to choose it again. */
  #isFileChanged = false;
  /** The operations that the visitor has chosen as reads. */
  #reads: readonly string[] | undefined;
  #worker: Worker | undefined;
  #results: Results | undefined;
  /** Counts the stops, so that a file that is still being read is dropped. */
  #stops = 0;
  #due: ReturnType<typeof setTimeout> | undefined;

  protected start(signal: AbortSignal): void {
    this.#readAddress();
    this.listen('fieldset', 'input', () => {
      this.#workload();
      this.#setFile(undefined);
      this.#clear('The workload has changed. Press Run.');
    });
    this.listen('form', 'submit', (event) => {
      event.preventDefault();
      void this.#runInput();
    });
    copyOnClick(this.find('.copy'), () => this.find('.code pre').textContent, signal);
    const take = (file: File | undefined): void => {
      this.#setFile(file);
      void this.#runInput();
    };
    this.listen('[name=file]', 'change', () => {
      take(this.field('file').files?.[0]);
    });
    this.listen('.remove', 'click', () => {
      take(undefined);
      this.field('file').focus();
    });
    this.listen('[name=column]', 'change', () => void this.#runInput());
    this.listen('[name=header]', 'change', () => void this.#runInput());
    this.listen('.reads', 'change', () => {
      const checked = this.querySelectorAll<HTMLInputElement>('.reads :checked');
      this.#reads = Array.from(checked, ({ value }) => value);
      void this.#runInput();
    });
    this.listen('.cancel', 'click', () => {
      this.#stop();
      write(this.find('.verdict'), 'The run has not finished.');
      write(this.find('.told'), 'Cancelled.');
    });
    this.addEventListener('dragover', (event) => {
      event.preventDefault();
      this.classList.add('taking');
    });
    this.addEventListener('dragleave', (event) => {
      if (!this.contains(event.relatedTarget as Node | null)) {
        this.classList.remove('taking');
      }
    });
    this.addEventListener('drop', (event) => {
      event.preventDefault();
      this.classList.remove('taking');
      const file = event.dataTransfer?.files[0];
      if (file !== undefined) take(file);
    });
    this.listen('.exports', 'click', ({ target }) => {
      this.#export((target as HTMLButtonElement).value);
    });
    const again = (): void => {
      this.#draw();
    };
    onTheme(signal, again);
    addEventListener('resize', again, { signal });
    signal.addEventListener('abort', () => {
      this.#stop();
    });
    void this.#runInput();
  }

  /** Shows a file in its field, or none, and forgets what was chosen for the last one. */
  #setFile(file: File | undefined): void {
    // A log that grows has to be picked again after each choice, so that keeps the choices.
    const keepsChoices = this.#isFileChanged && file?.name === this.#file?.name;
    this.#file = file;
    this.#isFileChanged = false;
    // The field gets an empty file of that name. With the real one, a browser reports no change
    // when the same path is picked again.
    const transfer = new DataTransfer();
    if (file !== undefined) {
      transfer.items.add(new File([], file.name));
    }
    this.field('file').files = transfer.files;
    if (!keepsChoices) {
      for (const name of ['column', 'header']) {
        this.field(name).value = '';
        this.field(name).disabled = file === undefined;
      }
      this.#reads = undefined;
      this.#offer([]);
      this.#offerReads([]);
    }
    this.find('.unused').hidden = file === undefined;
    this.find('.remove').hidden = file === undefined;
    // A copied address is that of the last workload.
    history.replaceState(null, '', '#/policies');
  }

  /** Runs the file if there is one, or else the workload. */
  async #runInput(): Promise<void> {
    const file = this.#file;
    if (file === undefined) {
      this.#clear('Running.');
      this.#run(generate(this.#workload()));
      return;
    }
    this.#clear(`Reading ${file.name}.`);
    this.find<HTMLButtonElement>('.cancel').disabled = false;
    const stops = this.#stops;
    const header = this.field('header').value;
    const key = this.field('column').value || undefined;
    try {
      const hasHeader = header ? header === 'yes' : undefined;
      const trace = await read(file, { key, hasHeader, reads: this.#reads });
      if (stops === this.#stops) {
        this.#offer(trace.columns);
        this.#offerReads(trace.operations);
        this.#run(trace);
        write(this.find('.taken'), trace.summary);
        write(this.find('.doubts'), trace.warnings.join(' '));
      }
    } catch (error) {
      if (stops === this.#stops) {
        this.#isFileChanged = error instanceof ChangedFile;
        if (error instanceof UnknownLog) {
          this.#offer(error.columns);
          this.#offerReads(error.operations);
        }
        this.#refuse(`${file.name} is not read: ${describe(error)}.`);
      }
    }
  }

  /** Lets the user pick the key among these columns. A choice stays. */
  #offer(columns: readonly Choice[]): void {
    const select = this.find<HTMLSelectElement>('[name=column]');
    const { value } = select;
    // With the whole line as the key, the reader does not look for columns.
    if (value === 'line') {
      return;
    }
    const choices = [
      { value: '', label: 'Automatic' },
      ...columns,
      { value: 'line', label: 'The whole line' },
    ];
    select.replaceChildren(
      ...choices.map((one) => new Option(one.label, one.value, false, one.value === value)),
    );
  }

  /** Lets the user pick the reads among these operations. */
  #offerReads(operations: readonly Operation[]): void {
    const focused = this.querySelector<HTMLInputElement>('.reads :focus')?.value;
    const place = this.find('.reads .buttons');
    this.find('.reads').hidden = operations.length === 0;
    place.replaceChildren();
    for (const { name, isRead } of operations) {
      const box = document.createElement('input');
      Object.assign(box, { type: 'checkbox', value: name, checked: isRead });
      const label = document.createElement('label');
      label.className = 'check';
      label.append(box, name.slice(0, 24));
      place.append(label);
      if (name === focused) {
        box.focus();
      }
    }
  }

  /** Removes all that belongs to the last input, and shows `text` in the place of the result. */
  #clear(text: string): void {
    this.#stop();
    this.#results = undefined;
    setCleared(this.find('.result'), true);
    for (const part of ['.curves', '.told', '.taken', '.doubts', '.code .note']) {
      this.find(part).replaceChildren();
    }
    write(this.find('.verdict'), text);
    this.find('.verdict').classList.remove('trouble');
    this.find<HTMLProgressElement>('progress').value = 0;
    fillTable(this.find('table'), HEADINGS, []);
    showCode(this.find('.code pre'), '// The code appears when the comparison has ended.');
    for (const button of this.querySelectorAll<HTMLButtonElement>('.exports button, .copy')) {
      button.disabled = true;
    }
  }

  #refuse(text: string): void {
    this.#clear(text);
    this.find('.verdict').classList.add('trouble');
    // The field for the file is far below the result, above all on a phone.
    write(this.find('.told'), text);
  }

  #run({ name, ids, keys, isCut }: Trace): void {
    if (keys < 2) {
      this.#refuse(`${name}: fewer than two keys; nothing to choose between.`);
      return;
    }
    const sizes = sizesFor(keys);
    const results = new Results(ids.length, sizes);
    this.#results = results;
    const cut = isCut ? ', the beginning of a longer trace' : '';
    const counts = `${ids.length.toLocaleString('en')} requests, ${keys.toLocaleString('en')} keys`;
    write(this.find('.told'), `${name}: ${counts}${cut}.`);
    write(this.find('.verdict'), 'Running.');
    setCleared(this.find('.result'), false);
    // Draw the empty results now, so that the layout does not shift later.
    this.#draw();
    // The bundler recognizes this exact pattern, and so finds the worker's file.
    const worker = new Worker(new URL('./policies-worker.ts', import.meta.url), { type: 'module' });
    this.#worker = worker;
    this.find<HTMLButtonElement>('.cancel').disabled = false;
    worker.onmessage = ({ data }: MessageEvent<ReplayCell>) => {
      if (worker !== this.#worker) {
        return;
      }
      results.add(data.policy, data.size, data.misses);
      this.#due ??= setTimeout(() => {
        this.#draw();
      }, DRAW_MS);
      if (results.done === results.total) {
        this.#draw();
        this.#stop();
        const { policy, words } = verdict(results);
        write(this.find('.verdict'), words.replace(/\s+/g, ' ').replaceAll(' %', '\u00a0%'));
        showCode(this.find('.code pre'), codeFor(policy, sizes));
        this.find<HTMLButtonElement>('.copy').disabled = false;
      }
    };
    worker.onerror = ({ message }) => {
      this.#refuse(message);
    };
    const policies = Object.values(EvictionPolicy);
    const job: ReplayJob = { ids, keys, sizes, policies };
    worker.postMessage(job, [ids.buffer]);
  }

  #stop(): void {
    this.#stops++;
    this.#worker?.terminate();
    this.#worker = undefined;
    clearTimeout(this.#due);
    this.#due = undefined;
    this.find<HTMLButtonElement>('.cancel').disabled = true;
  }

  #draw(): void {
    clearTimeout(this.#due);
    this.#due = undefined;
    const results = this.#results;
    if (results === undefined) {
      return;
    }
    const progress = this.find<HTMLProgressElement>('progress');
    progress.max = results.total;
    progress.value = results.done;
    const place = this.find('.curves');
    place.replaceChildren(drawCurves(results, widthFor(place)));
    const rows = results.sizes.map((size) => [
      size.toLocaleString('en'),
      ...LINES.map(({ policy }) => {
        const ratio = results.at(policy, size);
        return ratio === undefined ? '' : percent(ratio);
      }),
    ]);
    fillTable(this.find('table'), HEADINGS, rows);
    const isWhole = results.done === results.total;
    for (const button of this.querySelectorAll<HTMLButtonElement>('.exports button')) {
      button.disabled = !isWhole || (button.value === 'url' && this.#file !== undefined);
    }
  }

  #export(what: string): void {
    const results = this.#results;
    if (what === 'url') {
      const { kind } = this.#workload();
      const sliders = ['keys', 'skew', 'requests'].map((name) => [name, this.field(name).value]);
      const query = new URLSearchParams([['kind', kind], ...(sliders as [string, string][])]);
      history.replaceState(null, '', `#/policies?${query}`);
      navigator.clipboard.writeText(location.href).then(
        () => {
          write(this.find('.told'), 'The address is copied.');
        },
        () => {
          write(this.find('.told'), 'The address stands in the address bar.');
        },
      );
    } else if (results !== undefined && what === 'csv') {
      save('policies.csv', 'text/csv', results.toCsv());
    } else if (results !== undefined && what === 'svg') {
      save('policies.svg', 'image/svg+xml', drawCurves(results).outerHTML);
    }
  }

  /** Sets the workload fields from the query in the URL's hash. */
  #readAddress(): void {
    const query = new URLSearchParams(location.hash.split('?')[1] ?? '');
    for (const name of ['kind', 'keys', 'skew', 'requests']) {
      const value = query.get(name);
      const field = this.field(name);
      const isKnown = name !== 'kind' || ['zipf', 'scan', 'loop', 'drift'].includes(value ?? '');
      if (value !== null && isKnown) {
        field.value = value;
      }
    }
  }

  #workload(): Workload {
    const workload: Workload = {
      kind: this.field('kind').value as Workload['kind'],
      keys: ratioScale(this.field('keys'), 100, 100_000),
      skew: Number(this.field('skew').value),
      requests: ratioScale(this.field('requests'), 10_000, 1_000_000),
    };
    sayMeaning(this.field('keys'), workload.keys.toLocaleString('en'));
    sayMeaning(this.field('skew'), workload.skew.toFixed(2));
    sayMeaning(this.field('requests'), workload.requests.toLocaleString('en'));
    return workload;
  }
}

/** Returns example code for a cache with this policy and the median of the tested capacities. */
function codeFor(evictionPolicy: string, sizes: readonly number[]): string {
  const maxSize = sizes[sizes.length >> 1]!;
  const make = callWith('const cache = new TTLCache', { maxSize, evictionPolicy });
  return `import { TTLCache } from 'tidecache';\n\n${make};`;
}

/** Lets the browser download `text` as a file. */
function save(name: string, type: string, text: string): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([text], { type }));
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}

customElements.define(PoliciesPanel.tag, PoliciesPanel);
