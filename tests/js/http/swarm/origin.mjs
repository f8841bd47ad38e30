/**
 * The origin, as a function like `fetch`. It keeps a record of each *reply*. A response names the
 * replies that its parts come from: its body in `X-Body`, its headers in `X-Head`, and its cookie.
 */
import { elapse } from '../../../lib/time/virtual-time.mjs';

/** The error of a connection that a plan breaks. */
export const RESET = new TypeError('the connection was reset');

const USUAL_PAGE = { version: 1, control: 'max-age=100', vary: '', size: 100, tags: [] };

/** Returns the values of a call that `vary` names. */
export const variantOf = (call, vary) =>
  [/language/i.test(vary) ? call.language : '', /skin/i.test(vary) ? call.skin : ''].join('-');

/** Returns everything that may tell the origin who makes a call. */
export const identityOf = ({ user, cookie, authorization, apiKey, account }) =>
  [user, cookie, authorization, apiKey, account].join('-');

/** Returns the start and the end of a range such as `5-9`, `5-` or `-5`. */
export function spanOf(range, size) {
  const [first, last] = range.split('-');
  if (first === '') return [Math.max(0, size - Number(last)), size];
  return [Number(first), last === '' ? size : Math.min(size, Number(last) + 1)];
}

/** Returns the headers that have a value. */
export const headersOf = (fields) => Object.entries(fields).filter(([, value]) => value);

export class Origin {
  /** All replies. Each has the properties of its page at that time, and the `visit` it answers. */
  replies = [];
  #pages = new Map();
  #config;
  #clock;

  constructor(config, clock) {
    this.#config = config;
    this.#clock = clock;
  }

  /** Returns the current state of a page. */
  page(path) {
    return this.#pages.get(path) ?? { ...USUAL_PAGE, ...this.#config[path] };
  }

  /** Changes the headers of a page, but not its `ETag`. */
  editHead(path, changes) {
    this.#pages.set(path, { ...this.page(path), ...changes });
  }

  /** Makes a new version of a page. */
  edit(path, changes) {
    this.editHead(path, { ...changes, version: this.page(path).version + 1 });
  }

  /** Answers a request that the cache has sent for a visit. */
  async answer(request, visit) {
    const { call } = visit;
    const page = this.page(call.path);
    const askedAt = this.#clock.tick();
    if (call.ms) await elapse(call.ms);
    request.signal.throwIfAborted();
    if (call.op === 'write') {
      this.edit(call.path);
      visit.writtenAt = this.#clock.tick();
      return new Response(null, { status: 204 });
    }
    if (call.failure === 'reset') throw RESET;
    if (call.failure === 503) return new Response('busy', { status: 503 });

    const owner = page.isPersonal ? identityOf(call) : '';
    const etag = `"${page.version}${call.path}|${variantOf(call, page.vary)}|${owner}"`;
    const reply = { ...page, visit, askedAt, etag, text: ''.padEnd(page.size, etag) };
    reply.id = String(this.replies.push(reply) - 1);
    const response = this.#respond(request, reply);
    reply.status = response.status;
    visit.reply = reply;
    return response;
  }

  #respond({ method, headers: asked }, reply) {
    const { id, etag, size, visit } = reply;
    const head = {
      etag,
      date: new Date(this.#clock.now()).toUTCString(),
      vary: reply.vary,
      'cache-control': reply.control,
      'cache-tag': reply.tags.join(', '),
      'set-cookie': visit.call.getsCookie && `session=${id}`,
      'x-head': id,
      'x-padding': 'p'.repeat(reply.padding ?? 0),
    };
    const respond = (status, body, more) =>
      new Response(body, { status, headers: headersOf({ ...head, ...more }) });
    if (asked.get('if-none-match')?.includes(etag)) return respond(304, null);
    if (method === 'HEAD') return respond(200, null, { 'content-length': String(size) });

    const range = asked.get('range')?.replace('bytes=', '');
    const isPart = range && !reply.ignoresRange && (asked.get('if-range') ?? etag) === etag;
    const [start, end] = isPart ? spanOf(range, size) : [0, size];
    if (isPart && start >= end) return new Response(null, { status: 416 });
    return respond(isPart ? 206 : 200, bodyOf(reply.text.slice(start, end), visit.call), {
      'content-length': !reply.isChunked && String(end - start),
      'content-range': isPart && `bytes ${start}-${end - 1}/${size}`,
      'x-body': id,
    });
  }
}

/** Returns a body that takes its time or breaks off, as the call says. */
function bodyOf(text, { ms, failure }) {
  if (!ms && !failure) return text;
  const chunks = [text.slice(0, text.length >> 1), text.slice(text.length >> 1)];
  const pull = async (controller) => {
    if (ms) await elapse(1);
    if (failure === 'cut' && chunks.length === 1) controller.error(RESET);
    else if (chunks.length === 0) controller.close();
    else controller.enqueue(Buffer.from(chunks.shift()));
  };
  return new ReadableStream({ pull });
}
