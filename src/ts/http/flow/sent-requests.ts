/**
 * Shows what the process sends while the function that a cache wraps is at work.
 *
 * undici, Bun's `fetch`, `node:http` and `node:http2` publish each request on a diagnostics
 * channel. The `fetch` of Deno and of workerd does not. Nothing links such a request to a call of
 * the wrapped function. Its async context usually does, but a pool or a queue sends a request in
 * the context of another caller, or of none. So each call also has to find a request that is
 * exactly its own, and a request that no call has asked for counts against all calls for its URL.
 * That may be an unrelated one, such as that of a signed-in user, which costs a miss. So it does
 * not count while all of these calls are waiting for the answers to their own requests.
 */

import type { AsyncLocalStorage } from 'node:async_hooks';
import type { ClientRequest } from 'node:http';
import type { ClientHttp2Stream } from 'node:http2';
import type { TLSSocket } from 'node:tls';

import { endsWithRequest, nodeBuiltin } from '../../base/platform.js';

/** The name under which the certificate of a connection appears among the fields of a request. */
const CERTIFICATE = 'client-certificate';

/** Whether the runtime's `fetch` publishes no requests. */
export const hidesRequests = (): boolean => 'Deno' in globalThis || endsWithRequest();

/** A request as it was sent. */
export interface Sent {
  readonly method: string;
  /** Only its host, path and query are known. The host is that of the `Host` header. */
  readonly url: URL;
  /** By their names in lower case. */
  readonly fields: Readonly<Record<string, string>>;
  /** The client's object for it, if the client also publishes its answer. */
  readonly handle: object | undefined;
}

/** One call of a wrapped function, with the requests that it may have made. */
export class Watch {
  /** The URL of the first request that has its path and query, and adds no field. */
  plainUrl: URL | undefined;
  /** The {@link Sent.handle} of that request, if it was sent in the call's own context. */
  plainHandle: object | undefined;
  /** The added fields of the requests for its URL that no call has asked for, in any context. */
  readonly unexplained = new Set<string>();
  /** The other requests in its async context. */
  readonly inContext: Sent[] = [];
  /** Whether any request for its path was sent meanwhile. It is set when the call ends. */
  hasSeenPath = false;
  readonly method: string;
  readonly url: URL;
  /** Returns the names of the fields that the cache has not asked for. */
  readonly addedIn: (fields: Sent['fields']) => string[];

  constructor(method: string, url: URL, addedIn: Watch['addedIn']) {
    this.method = method;
    this.url = url;
    this.addedIn = addedIn;
  }

  /** Calls `work`, and collects requests until its result has settled. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    contexts ??= subscribe();
    if (contexts === false) {
      return work();
    }
    const { pathname, search } = this.url;
    const path: Path = paths.get(pathname) ?? { watches: new Map(), requests: 0 };
    const before = path.requests;
    const slot: Slot = { watch: this };
    const held = new WeakRef(this);
    paths.set(pathname, path);
    path.watches.set(search, (path.watches.get(search) ?? new Set()).add(held));
    try {
      return await contexts.run(slot, work);
    } finally {
      slot.watch = undefined;
      this.hasSeenPath = path.requests > before;
      forget(this.url, path, held);
    }
  }

  /** Whether it has a {@link plainUrl}. */
  get hasPlainRequest(): boolean {
    return this.plainUrl !== undefined;
  }

  /** Whether its own request has no answer yet. Only after an answer would it try a token. */
  get isWaiting(): boolean {
    return this.plainHandle !== undefined && !answered.has(this.plainHandle);
  }

  /** Whether a request is the one that the cache has asked for, apart from its host. */
  isPlain(sent: Sent): boolean {
    return this.hasTargetOf(sent.url) && this.addedIn(sent.fields).length === 0;
  }

  /** Whether a URL has the path and query of this call. */
  hasTargetOf({ pathname, search }: URL): boolean {
    return search === this.url.search && pathname === this.url.pathname;
  }
}

/** What an async context holds. A connection keeps it for long, so it is emptied after the call. */
interface Slot {
  watch: Watch | undefined;
}

/** The calls in progress for one path. They are held weakly, since a call may never end. */
interface Path {
  /** By their queries, so that a request costs nothing for the calls with other ones. */
  readonly watches: Map<string, Set<WeakRef<Watch>>>;
  requests: number;
}

const paths = /* @__PURE__ */ new Map<string, Path>();

/** The handles of the requests that have got a response or have failed. */
const answered = /* @__PURE__ */ new WeakSet();

/** It is `false` in runtimes that publish no requests. */
let contexts: AsyncLocalStorage<Slot> | false | undefined;

function forget({ pathname, search }: URL, { watches }: Path, held: WeakRef<Watch>): void {
  const ofQuery = watches.get(search)!;
  ofQuery.delete(held);
  if (ofQuery.size === 0) {
    watches.delete(search);
  }
  if (watches.size === 0) {
    paths.delete(pathname);
  }
}

/** Yields the calls in progress for the path and query of a URL, the oldest first. */
function* watchesOf(url: URL, path: Path): Generator<Watch> {
  for (const held of path.watches.get(url.search) ?? []) {
    const watch = held.deref();
    if (watch === undefined) {
      forget(url, path, held);
    } else {
      yield watch;
    }
  }
}

/** Gives a request to the calls that may have made it. `current` is the call of its context. */
function note(sent: Sent, current: Watch | undefined): void {
  const { host, pathname } = sent.url;
  const path = paths.get(pathname);
  if (path !== undefined) {
    path.requests++;
  }
  const isAskedFor = current?.isPlain(sent) === true;
  if (isAskedFor && !current.hasPlainRequest) {
    current.plainUrl = sent.url;
    current.plainHandle = sent.handle;
    return;
  }
  const sameUrl: Watch[] = [];
  let owner: Watch | undefined;
  for (const watch of path ? watchesOf(sent.url, path) : []) {
    if (!watch.hasPlainRequest && watch.isPlain(sent)) {
      owner = watch;
      watch.plainUrl = sent.url;
      break;
    }
    if (watch.url.host === host) {
      sameUrl.push(watch);
    }
  }
  if (isAskedFor || (owner !== undefined && current?.hasPlainRequest !== false)) {
    return;
  }
  const isUnexplained = owner === undefined && !sameUrl.every(({ isWaiting }) => isWaiting);
  for (const watch of isUnexplained ? sameUrl : []) {
    watch.addedIn(sent.fields).forEach((name) => watch.unexplained.add(name));
  }
  // A request with another method is for a token or a log, but a redirect may lead to a GET.
  if (current !== undefined && (sent.method === current.method || sent.method === 'GET')) {
    current.inContext.push(sent);
  }
}

/** A request of undici. Up to its version 5, `headers` is a text. */
interface UndiciRequest {
  readonly method: string;
  readonly origin: string | URL;
  readonly path: string;
  /** Names and values in turn. */
  readonly headers: readonly unknown[] | string;
}

/** The message with which undici sends a request. `headers` is the text of its head. */
interface UndiciHead {
  readonly request: UndiciRequest;
  readonly headers: string;
  readonly socket: unknown;
}

type Pairs = Iterable<readonly [name: unknown, value: unknown]>;

/** A request as a channel shows it. */
interface Published {
  readonly method: string;
  readonly origin: string;
  readonly path: string;
  readonly pairs: Pairs;
  readonly socket: unknown;
  readonly handle?: object;
}

/** The channels on which a request gets its response, or fails. */
const ANSWERS = [
  'undici:request:headers',
  'undici:request:error',
  'http.client.response.finish',
  'http.client.request.error',
];

function subscribe(): AsyncLocalStorage<Slot> | false {
  const hooks = nodeBuiltin('async_hooks');
  const channels = nodeBuiltin('diagnostics_channel');
  // workerd has these modules, but they show nothing.
  if (hooks === undefined || channels === undefined || endsWithRequest()) {
    return false;
  }
  const storage = new hooks.AsyncLocalStorage<Slot>();
  const on = (name: string, listener: (message: never) => void): void => {
    channels.subscribe(name, (message) => {
      if (paths.size > 0) {
        listener(message as never);
      }
    });
  };
  // undici creates a request in its caller's context. Tracers may add fields until it is sent.
  const slots = new WeakMap<object, Slot | undefined>();
  on('undici:request:create', ({ request }: { request: UndiciRequest }) => {
    slots.set(request, storage.getStore());
  });
  // Over HTTP/2, undici opens a stream right after this message, which shows the request again.
  let undiciPath: string | undefined;
  on('undici:client:sendHeaders', (message: UndiciHead) => {
    const { request, socket } = message;
    const { method, origin, path, headers } = request;
    undiciPath = /^:path:/m.test(message.headers) ? path : undefined;
    // An interceptor for DNS puts an address into `origin`.
    const host = /^(?:host|:authority): *(\S+)/im.exec(message.headers)?.[1];
    const named = host === undefined ? String(origin) : `http://${host}`;
    const head = { method, origin: named, path, pairs: pairsOf(headers) };
    publish({ ...head, socket, handle: request }, slots.get(request));
  });
  on('http.client.request.start', ({ request }: { request: ClientRequest }) => {
    const { method, path, socket } = request;
    // `getHeaders` lacks the fields that were given as a list.
    const { _header: text } = request as { _header?: unknown };
    const pairs = typeof text === 'string' ? pairsOf(text) : Object.entries(request.getHeaders());
    const origin = `http://${String(request.getHeader('host') ?? request.host)}`;
    publish({ method, origin, path, pairs, socket, handle: request }, storage.getStore());
  });
  on('http2.client.stream.created', ({ stream }: { stream: ClientHttp2Stream }) => {
    const headers = stream.sentHeaders as Record<string, string | undefined>;
    const { ':method': method = 'GET', ':authority': host = 'a', ':path': path = '/' } = headers;
    const isOfUndici = path === undiciPath;
    undiciPath = undefined;
    if (!isOfUndici) {
      const head = { method, origin: `http://${host}`, path, pairs: Object.entries(headers) };
      publish({ ...head, socket: stream.session?.socket }, storage.getStore());
    }
  });
  for (const name of ANSWERS) {
    on(name, ({ request }: { request: object }) => {
      answered.add(request);
    });
  }
  return storage;
}

/** The characters of a path that `URL` may leave as they are, and that node-fetch 2 escapes. */
const ESCAPED_BY_SOME = /['^|]/g;

/** Returns a URL whose path is spelled the same, whichever client sends it. */
export function comparableUrl(text: string): URL {
  const url = new URL(text);
  const escape = (it: string): string => `%${it.charCodeAt(0).toString(16).toUpperCase()}`;
  const pathname = url.pathname.replace(ESCAPED_BY_SOME, escape);
  if (pathname !== url.pathname) {
    url.pathname = pathname;
  }
  return url;
}

/** Returns such a URL, or `undefined` if it is invalid. An older jsdom lacks `URL.parse`. */
export function parseUrl(text: string): URL | undefined {
  try {
    return text ? comparableUrl(text) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the fields of a header text with or without its request line, or of a flat list. */
function pairsOf(headers: UndiciRequest['headers']): Pairs {
  if (typeof headers === 'string') {
    return Array.from(headers.matchAll(/^([^\s:]+):(.*)/gm), ([, name, value]) => [name, value]);
  }
  return headers.flatMap((name, at) => (at % 2 === 0 ? [[name, headers[at + 1]] as const] : []));
}

function publish(request: Published, slot: Slot | undefined): void {
  const { method, origin, path, pairs, socket, handle } = request;
  // A proxy gets the whole URL as the path.
  const url = parseUrl(path.startsWith('/') ? origin.replace(/\/$/, '') + path : path);
  if (url === undefined || (slot?.watch === undefined && !paths.has(url.pathname))) {
    return;
  }
  const fields = Object.create(null) as Record<string, string>;
  for (const [given, value] of pairs) {
    const name = String(given).toLowerCase();
    const text = String(value).trim();
    fields[name] = name in fields ? `${fields[name]!}, ${text}` : text;
  }
  const certificate = (socket as Partial<TLSSocket> | null | undefined)?.getCertificate?.();
  if (certificate && 'raw' in certificate) {
    fields[CERTIFICATE] = 'sent';
  }
  note({ method, url, fields, handle }, slot?.watch);
}
