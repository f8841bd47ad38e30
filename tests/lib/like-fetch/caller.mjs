/** Carries out a plan with a function like `fetch`, and records what both ends see. */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';

import { happens, pause, unlessHung } from './pauses.mjs';
import { isLeftToCollector } from './plans.mjs';

const bytes = () => new TextEncoder().encode('high tide');

const BODIES = {
  none: () => undefined,
  string: () => 'high tide ü',
  bytes,
  buffer: () => bytes().buffer,
  blob: () => new Blob([bytes()], { type: 'a/b' }),
  params: () => new URLSearchParams({ a: 'b c' }),
  form() {
    const form = new FormData();
    form.append('note', 'high tide');
    form.append('file', BODIES.blob(), 'a.txt');
    return form;
  },
  stream: () => BODIES.blob().stream().pipeThrough(new TransformStream()),
  nodeStream: () => Readable.from([Buffer.from(bytes())]),
};

const EXTRAS = {
  noStore: { cache: 'no-store' },
  reload: { cache: 'reload' },
  referrer: { referrer: 'http://127.0.0.1/from' },
  authorization: { headers: { authorization: 'made-up' } },
};

function digest(content) {
  const all = Buffer.from(content);
  return `${all.length} bytes ${createHash('sha256').update(all).digest('hex').slice(0, 8)}`;
}

async function drain(stream) {
  const chunks = [];
  for await (const chunk of stream ?? []) chunks.push(chunk);
  return digest(Buffer.concat(chunks));
}

const READS = {
  text: async (response) => digest(await response.text()),
  buffer: async (response) => digest(await response.arrayBuffer()),
  blob: (response) => response.blob().then(({ size, type }) => `${size} bytes of ${type}`),
  iterate: async (response) => drain(response.body),
  twice: (response) => response.text().then(() => READS.text(response)),
  async clone(response) {
    const clone = response.clone();
    await pause();
    const texts = await Promise.all([READS.text(clone), READS.text(response)]);
    return [lookAt(clone).url, ...texts].join();
  },
  tee: async (response) => (await Promise.all((response.body?.tee() ?? []).map(drain))).join(),
  async byob(response) {
    const reader = response.body?.getReader({ mode: 'byob' });
    const next = () => reader.read(new Uint8Array(1 << 16));
    return drain(reader && { [Symbol.asyncIterator]: () => ({ next }) });
  },
  cancel: async (response) => response.body?.cancel(),
  async partial(response) {
    const reader = response.body?.getReader();
    await reader?.read();
    await pause();
    await reader?.cancel();
  },
  drop: async () => undefined,
};

function lookAt(response) {
  const { status, statusText, ok, redirected, type, headers } = response;
  const seen = { status, statusText, ok, redirected, type, hasBody: response.body !== null };
  for (const [name, value] of headers) seen[`got ${name}`] = value;
  seen['got set-cookie'] = headers.getSetCookie().join('|') || undefined;
  // Each call has its own time and id, and each app its own port.
  delete seen['got date'];
  seen['got location'] &&= withoutId(seen['got location']);
  // Unlike the standard and a hit, Bun's `fetch` keeps the fragment.
  const url = globalThis.Bun ? response.url.replace('#part', '') : response.url;
  return { ...seen, url: withoutId(url) };
}

const withoutId = (url) => url.replace(/id=\w+|:\d+/g, '');

/** One call. `way` has the function `send`, the `url` to send to, and the origin's URL. */
export class Call {
  /** What the caller and the origin have seen, by name. */
  seen = {};
  #way;
  #id;
  #plan;
  #controller = new AbortController();
  #reason = new RangeError('stop');
  /** Node's own `fetch` loses the signal of a `Request` that its caller does not keep. */
  #arguments;

  constructor(way, id, plan) {
    this.#way = way;
    this.#id = id;
    this.#plan = plan;
  }

  /** Fills the cache with earlier requests, as the plan's `history` specifies. */
  async prepare() {
    const { send, settled } = this.#way;
    const visits = { none: 0, refreshed: 2 }[this.#plan.history] ?? 1;
    for (let visit = 0; visit < visits; visit++) {
      const controller = new AbortController();
      const response = await send(this.#url().href, { signal: controller.signal });
      // The second visitor has the stale response, and leaves while it is being refreshed.
      if (visit === 1) controller.abort();
      await response.arrayBuffer().catch(() => undefined);
      await settled(this.#id, visit + 1);
    }
  }

  /** Makes the call. With `mustClose`, it then waits until the origin has no open reply. */
  async run(mustClose) {
    const before = (await this.#log()).length;
    const talking = this.#talk(before).catch((error) => `rejects ${this.#name(error)}`);
    this.seen.result = await unlessHung(talking);
    if (this.#plan.abort === 'after') {
      await pause();
      this.#abort();
    }
    if (mustClose) {
      const isClosed = async () => !(await this.#log()).some(({ isOpen }) => isOpen);
      this.seen.isClosed = await happens(
        isClosed,
        isLeftToCollector(this.#plan) ? pause : undefined,
      );
    }
    const log = (await this.#log()).slice(before);
    this.seen.requests = log.length;
    log.forEach(({ method, path, body, headers = {} }, at) => {
      this.seen[`sent ${at}`] = `${method} ${path} ${body}`;
      for (const name of Object.keys(headers)) this.seen[`sent ${at} ${name}`] = headers[name];
    });
    this.seen.isDispatched = this.#way.dispatched?.has(this.#id);
    this.#abort();
    return this.seen;
  }

  /** Makes the call. It is a separate method, so that the response can be garbage-collected. */
  async #talk(before) {
    const { abort, reply, read, isLate } = this.#plan;
    if (abort === 'before') this.#abort();
    const sending = this.#send(await this.#integrity());
    if (abort === 'waiting') {
      await this.#untilArrived(sending, before);
      await pause();
      this.#abort();
    }
    const response = await sending;
    Object.assign(this.seen, lookAt(response));
    if (isLate) await pause();
    if (abort === 'head') this.#abort();
    const reading = READS[read](response).catch((error) => this.#name(error));
    if (abort === 'reading' || reply === 'cut') await pause().then(pause);
    if (abort === 'reading') this.#abort();
    if (reply === 'cut') await this.#ask('cut');
    return reading;
  }

  async #integrity() {
    const { integrity } = this.#plan;
    if (integrity === '') return undefined;
    return integrity === 'right' ? this.#ask('integrity') : `sha256-${'A'.repeat(43)}=`;
  }

  #send(integrity) {
    const { method, redirect, input, isChangedAfterCall, hasDispatcher } = this.#plan;
    const url = this.#url();
    const body = BODIES[this.#plan.body]();
    const extra = EXTRAS[this.#plan.extra];
    const headers = { 'x-page': '1', ...extra?.headers };
    const { signal } = this.#controller;
    const init = { method, body, redirect, signal, duplex: 'half', ...extra, headers };
    if (integrity) init.integrity = integrity;
    const { dispatcher } = this.#way;
    const more = hasDispatcher && dispatcher ? { dispatcher } : {};
    this.#arguments = {
      string: () => [url.href, Object.assign(init, more)],
      url: () => [url, Object.assign(init, more)],
      request: () => [new Request(url, { ...init, ...more })],
      'request and init': () => [
        new Request(url, init),
        { headers: { ...headers, 'x-more': '1' }, ...more },
      ],
    }[input]();
    const { send } = this.#way;
    const sending = send(...this.#arguments);
    if (isChangedAfterCall) {
      // Like a loop that reuses one URL, one options object or one buffer for all its calls.
      url.pathname = '/changed';
      headers['x-page'] = '2';
      init.body = 'changed';
      if (this.#plan.body === 'bytes') body.fill(33);
    }
    return sending;
  }

  /** Waits until the origin has the last request of the call, unless the call fails before. */
  async #untilArrived(sending, before) {
    let hasEnded = false;
    void Promise.allSettled([sending]).then(() => (hasEnded = true));
    const isLast = ({ path, body }) => body && (this.#plan.to === '' || path === '/moved');
    await happens(async () => hasEnded || (await this.#log()).slice(before).some(isLast));
  }

  #url() {
    const { reply, control, to, history, stream } = this.#plan;
    const query = new URLSearchParams({ id: this.#id, reply, control, to, history, stream });
    return new URL(`${this.#way.url}/start?${query}#part`);
  }

  #abort() {
    this.#controller.abort(this.#plan.hasOwnReason ? this.#reason : undefined);
  }

  #name(error) {
    if (error === this.#reason) return 'own reason';
    return [error?.name, error?.code, error?.cause?.code].join(' ').trim();
  }

  async #ask(what) {
    return (await fetch(`${this.#way.origin}/${what}${this.#url().search}`)).text();
  }

  async #log() {
    return JSON.parse(await this.#ask('log'));
  }
}
