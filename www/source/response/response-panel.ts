/** The "Explain a response" panel: what an RFC 9111 cache does with a response later, and why. */

import '../../style/live.css';
import { setCleared } from '../shell/cleared';
import { CODE_BOX, callWith, copyOnClick, showCode } from '../shell/code';
import { Panel } from '../shell/panel';
import { sayMeaning, slider } from '../shell/slider';
import { fillTable, write } from '../shell/table';
import { describe } from '../shell/trouble';
import type { Explanation, Question } from './explanation';
import { Explainer } from './explainer';
import { hasBoth, readPastes, UnreadablePaste } from './paste.mjs';
import { drawTimeLine, inWords } from './time-line';

const WAIT_MS = 150;
const HEADINGS = ['window', 'from the age of', 'to'];

/** Example requests and responses that the visitor can select. */
const EXAMPLES: Readonly<Record<string, readonly [string, string]>> = {
  'API with stale windows': [
    'GET /tides\nAccept: application/json',
    `200 OK\nCache-Control: max-age=600, stale-while-revalidate=300, stale-if-error=86400
ETag: "tide-7"\nVary: Accept`,
  ],
  'Immutable file': [
    'GET /app.3f9a.js',
    '200 OK\nCache-Control: public, max-age=31536000, immutable\nETag: "3f9a"',
  ],
  'No Cache-Control header': [
    'GET /about.html',
    '200 OK\nDate: Mon, 02 Nov 2026 12:00:00 GMT\nLast-Modified: Fri, 23 Oct 2026 12:00:00 GMT',
  ],
  'Must not be stored': ['GET /account', '200 OK\nCache-Control: no-store'],
};

const CACHES = {
  browser: 'A private cache in a browser.',
  server: 'A private cache on a server.',
  shared: 'A shared cache on a server.',
};

const options = Object.keys(EXAMPLES)
  .map((name) => `<option>${name}</option>`)
  .join('');

/** The panel at the address `#/response`. */
export class ResponsePanel extends Panel {
  /** The element's name. */
  static readonly tag = 'response-panel';

  protected readonly markup = `
    <header>
      <h1>Explain a response</h1>
      <p class="lead">What an HTTP cache does with a response when it is requested again later, and
        why. Paste the output of <code>curl -i</code> or <code>curl -v</code>, or the headers from
        your browser's network panel.</p>
    </header>
    <div class="beside">
      <section class="card result" aria-labelledby="answer-title">
        <h2 id="answer-title">What happens</h2>
        <p class="doubts" role="status"></p>
        <p class="verdict" role="status"></p>
        <ul class="legend"><li><i class="sea"></i>fresh</li>
          <li><i class="sky"></i>stale-while-revalidate</li>
          <li><i class="sand"></i>stale-if-error</li>
          <li><i class="violet"></i>if the server is down</li>
          <li><i class="ink"></i>requested again</li></ul>
        <div class="life"></div>
        <ul class="reasons"></ul>
        <p class="note assumed"></p>
      </section>
      <form class="card" autocomplete="off">
        <div class="field"><label for="example">Example</label>
          <select id="example" name="example">${options}
            <option value="" hidden>Your own</option></select></div>
        <div class="field"><label for="request">Request</label>
          <textarea id="request" name="request" rows="4" spellcheck="false"
            placeholder="Empty: taken from the paste below."></textarea></div>
        <div class="field"><label for="response">Response</label>
          <textarea id="response" name="response" rows="8" spellcheck="false"
            placeholder="Empty: taken from the paste above."></textarea></div>
        ${slider({ name: 'later', label: 'Requested again after', min: 0, max: 100, value: 55 })}
        <label class="check"><input type="checkbox" name="shared" />
          <span>A shared cache, such as a proxy</span></label>
        <label class="check"><input type="checkbox" name="server" />
          <span>A private cache outside a browser</span></label>
        <label class="check"><input type="checkbox" name="down" />
          <span>The server is down by then</span></label>
      </form>
      <div>
        <section class="card result" aria-labelledby="headers-title">
          <h2 id="headers-title">Headers</h2>
          <p class="note">The cache answers with</p>
          <pre class="status" tabindex="0" role="region" aria-label="Cache-Status"></pre>
          <p class="note">The cache asks the server with</p>
          <pre class="asked" tabindex="0" role="region" aria-label="Conditions"></pre>
        </section>
        <section class="card result" aria-labelledby="life-title">
          <h2 id="life-title">Freshness by age</h2>
          <div class="scroll">
            <table class="numbers"><caption class="unseen">Freshness by age</caption></table></div>
        </section>
        <section class="card" aria-labelledby="code-title">
          <h2 id="code-title">The code for this cache</h2>
          ${CODE_BOX}
        </section>
      </div>
    </div>`;

  readonly #explainer = new Explainer();
  #due: ReturnType<typeof setTimeout> | undefined;
  /** Counts the changes of the input, so that the answer to an earlier one is dropped. */
  #changes = 0;

  protected start(signal: AbortSignal): void {
    this.#take('API with stale windows');
    this.listen('form', 'input', ({ target }) => {
      if (target === this.field('example')) {
        this.#take(this.field('example').value);
      } else if (target instanceof HTMLTextAreaElement) {
        this.field('example').value = '';
        this.#dropExampleBeside(target);
      }
      this.#changes++;
      this.#showSettings();
      this.#setOutdated(true);
      clearTimeout(this.#due);
      this.#due = setTimeout(() => void this.#explain(), WAIT_MS);
    });
    this.listen('form', 'submit', (event) => {
      event.preventDefault();
    });
    signal.addEventListener('abort', () => {
      clearTimeout(this.#due);
      this.#explainer.close();
    });
    copyOnClick(this.find('.copy'), () => this.find('.code pre').textContent, signal);
    this.#showSettings();
    void this.#explain();
  }

  #take(name: string): void {
    const [request, response] = EXAMPLES[name]!;
    this.field('request').value = request;
    this.field('response').value = response;
  }

  /** Empties the other field if it has an example, and `edited` has a request and a response. */
  #dropExampleBeside(edited: HTMLTextAreaElement): void {
    const isRequest = edited.name === 'request';
    const other = this.field(isRequest ? 'response' : 'request');
    const isExample = Object.values(EXAMPLES).some((texts) => texts.includes(other.value));
    if (isExample && hasBoth(isRequest ? 'request' : 'response', edited.value)) {
      other.value = '';
    }
  }

  #showSettings(): void {
    const isShared = this.field('shared').checked;
    this.field('server').disabled = isShared;
    sayMeaning(this.field('later'), inWords(this.#later()));
    showCode(this.find('.code pre'), codeFor(isShared));
  }

  /** Dims the results from a change of the input until its answer. */
  #setOutdated(isOutdated: boolean): void {
    for (const card of this.querySelectorAll('.result')) {
      card.setAttribute('aria-busy', String(isOutdated));
    }
  }

  async #explain(): Promise<void> {
    const changes = this.#changes;
    try {
      const place = this.field('server').checked ? 'server' : 'browser';
      const question: Question = {
        pasted: readPastes(this.field('request').value, this.field('response').value),
        cache: this.field('shared').checked ? 'shared' : place,
        laterSeconds: this.#later(),
        isOriginDown: this.field('down').checked,
      };
      const explanation = await this.#explainer.ask(question);
      if (changes === this.#changes) {
        this.#show(explanation, question);
      }
    } catch (error) {
      if (changes === this.#changes) {
        this.#refuse(error);
      }
    }
  }

  /** Shows the verdict or the error, and marks the field that has caused it. */
  #conclude(text: string, error?: unknown): void {
    this.#setOutdated(false);
    setCleared(this.find('.result'), error !== undefined);
    write(this.find('.verdict'), text);
    this.find('.verdict').classList.toggle('trouble', error !== undefined);
    for (const name of ['request', 'response']) {
      const isInvalid = error instanceof UnreadablePaste && error.field === name;
      this.field(name).setAttribute('aria-invalid', String(isInvalid));
    }
  }

  #refuse(error: unknown): void {
    this.#conclude(describe(error), error);
    for (const part of ['.doubts', '.life', '.reasons', '.assumed', '.status', '.asked']) {
      this.find(part).replaceChildren();
    }
    fillTable(this.find('table'), HEADINGS, []);
  }

  #show(explanation: Explanation, { cache, pasted }: Question): void {
    const { verdict, reasons, cacheStatus, asked, age, state, status } = explanation;
    this.#conclude(verdict);
    write(this.find('.assumed'), [CACHES[cache], ...pasted.notes].join(' '));
    write(this.find('.doubts'), pasted.warnings.join(' '));
    this.find('.reasons').replaceChildren(
      ...reasons.map((reason) => {
        const line = document.createElement('li');
        line.textContent = reason;
        return line;
      }),
    );
    const answer = status === 0 ? 'no answer' : `${status}\nCache-Status: ${cacheStatus}`;
    write(this.find('.status'), answer);
    const nothing =
      asked === undefined ? 'The server is not asked.' : 'The headers of the request.';
    write(this.find('.asked'), asked?.join('\n') || nothing);
    this.find('.life').replaceChildren(drawTimeLine(explanation));
    const spans = explanation.spans.map(({ name, from, to }) => [name, inWords(from), inWords(to)]);
    fillTable(this.find('table'), HEADINGS, [
      ...(spans.length === 0 ? [['none: never served without the server', '', '']] : spans),
      [`now: ${state}`, inWords(age), ''],
    ]);
  }

  /** Returns the delay before the second request, in seconds, from zero to one year. */
  #later(): number {
    const value = Number(this.field('later').value);
    return value === 0 ? 0 : Math.round(31_536_000 ** (value / 100));
  }
}

/** Returns example code for a private or shared cache. */
function codeFor(isShared: boolean): string {
  const make = callWith('const cache = createCache', {
    maxBytes: '50MB',
    shared: isShared || undefined,
  });
  return `import { createCache } from 'tidecache/http';

${make};

const cachedFetch = cache.fetch(globalThis.fetch);
const response = await cachedFetch(url);`;
}

customElements.define(ResponsePanel.tag, ResponsePanel);
