/**
 * Notes whether code after a cache reads what says who the visitor is, although the key leaves it
 * out: the fields of {@link WATCHED}, and the address of the connection. A response then
 * varies by those fields. No field stands for the address, so after that read nothing is stored.
 *
 * A copy of all fields is no read: frameworks and session libraries make one for each request. Nor
 * is anything else observed. What is noted here can only cause misses; lists decide on the rest.
 *
 * This cannot replace the lists: a language detector or an `AsyncLocalStorage` carries a field past
 * it.
 */

import { warnOnce } from '../base/warning.js';
import { Existing } from './existing.js';
import { interceptList, interceptRecord, WATCHED } from './field-reads.js';
import type { ObjectListener, ReadListener } from './field-reads.js';
import { interceptLookups, interceptProperty, type Reader } from './intercept.js';
import { eventOf, type LambdaEvent } from './lambda-event.js';

/** Stands for the address among the names. No field can have this name. */
const ADDRESS = ':address';

/** Getters of Express and Fastify that read the address only to decide whether to trust a proxy. */
const OF_THE_ORIGIN = ['protocol', 'host', 'hostname'];

/** Who watches an object. A socket outlives its requests, and a request may pass several caches. */
class Audience implements ObjectListener {
  members: readonly ReadListener[] = [];

  isOf(target: object): boolean {
    return Watched.audienceOf(target) === this;
  }

  note(name: string, count?: number): void {
    for (const member of this.members) {
      member.note(name, count);
    }
  }
}

/** Gives an object its audience. */
class Watched extends Existing {
  readonly #audience: Audience;

  constructor(target: object, audience: Audience) {
    super(target);
    this.#audience = audience;
  }

  static audienceOf(target: object): Audience | undefined {
    return #audience in target ? target.#audience : undefined;
  }
}

/** The parts of a request of Node. Imitations may lack some. */
interface NodeRequest {
  readonly headers?: object;
  readonly rawHeaders?: readonly string[];
  readonly socket?: object | null;
  readonly httpVersionMajor?: number;
}

/** The reads during one run of a handler. */
export class VisitorReads implements ReadListener {
  /** Adapters turn it off while earlier middleware runs, since that runs for hits too. */
  isOn = true;
  readonly #isIgnored: (name: string) => boolean;
  /** Unset until the first read, which most handlers never make. */
  #counts: Map<string, number> | undefined;
  /** Unset once it is closed. */
  #audiences: Audience[] | undefined = [];

  /** `isIgnored` says whether the option `ignoreHeaders` names a field. */
  constructor(isIgnored: (name: string) => boolean) {
    this.#isIgnored = isIgnored;
  }

  /** The fields that the response varies by, sorted. */
  get fields(): string[] {
    if (this.#counts === undefined) {
      return [];
    }
    const counts = (name: string): boolean => this.#has(name) && !this.#isIgnored(name);
    return [...this.#counts.keys()].filter((name) => name !== ADDRESS && counts(name)).sort();
  }

  /** Whether the response may depend on the address of the connection. */
  get hasAddress(): boolean {
    return this.#has(ADDRESS) && !this.#isIgnored('x-forwarded-for');
  }

  /** Notes a read of the address that an adapter has seen. */
  noteAddress(): void {
    this.note(ADDRESS);
  }

  note(name: string, count = 1): void {
    if (this.isOn && this.#audiences !== undefined && (name === ADDRESS || WATCHED.has(name))) {
      this.#counts ??= new Map();
      this.#counts.set(name, Math.max(0, (this.#counts.get(name) ?? 0) + count));
    }
  }

  /** Watches a request of Node. `wrapper` is the request of a framework that has its own. */
  watchNode(request: NodeRequest, wrapper = request): void {
    const { headers, rawHeaders, socket } = request;
    this.watchRecord(headers ?? {});
    if (Array.isArray(rawHeaders)) {
      this.#join(rawHeaders as readonly string[], interceptList);
    }
    const watching: Reader = (get) => {
      const fields = get();
      if (typeof fields === 'object' && fields !== null) {
        this.watchRecord(fields);
      }
      return fields;
    };
    interceptProperty(request, 'headersDistinct', watching);
    // An app may replace them. Fastify then returns a new copy each time.
    interceptProperty(wrapper, 'headers', watching);
    if (socket && request.httpVersionMajor === 2) {
      this.#watchStandIn(request, socket);
    } else {
      this.watchAddress(socket, 'remoteAddress');
    }
    if (Object.hasOwn(request, 'ip')) {
      // serverless-http sets it.
      this.watchAddress(request, 'ip');
    }
    this.watchEvent(eventOf(request));
    const unnoted: Reader = (get) => this.during(false, get);
    for (const name of OF_THE_ORIGIN) {
      interceptProperty(wrapper, name, unnoted);
    }
  }

  /** Watches the address in an event of Lambda. */
  watchEvent(event: LambdaEvent | undefined): void {
    this.watchAddress(event?.requestContext.http ?? event?.requestContext.identity, 'sourceIp');
  }

  /** Watches the properties of `target` that have the address, or what follows from it. */
  watchAddress(target: unknown, ...names: string[]): void {
    if (typeof target === 'object' && target !== null && names[0]! in target) {
      this.#join(target, (_, listener) => {
        interceptAddress(target, names, listener);
      });
    }
  }

  /** Watches the fields of a standard request. */
  watchHeaders(headers: Headers): void {
    this.#join(headers, interceptHeaders);
  }

  /** Watches an object that has fields by their names. */
  watchRecord(fields: object): void {
    if (Object.isExtensible(fields)) {
      this.#join(fields, interceptRecord);
    } else {
      // Reads of a frozen object cannot be seen.
      for (const name of WATCHED) {
        this.note(name);
      }
    }
  }

  /** Returns the result of `work`, whose reads count or not. */
  during<T>(counts: boolean, work: () => T): T {
    const { isOn } = this;
    this.isOn = counts;
    try {
      return work();
    } finally {
      this.isOn = isOn;
    }
  }

  /** Stops watching for good. The reads so far remain. */
  readonly close = (): void => {
    for (const audience of this.#audiences ?? []) {
      audience.members = audience.members.filter((member) => member !== this);
    }
    this.#audiences = undefined;
  };

  #has(name: string): boolean {
    return (this.#counts?.get(name) ?? 0) > 0;
  }

  /** Joins the audience of an object. The first to do so calls `intercept`. */
  #join<T extends object>(target: T, intercept: (target: T, audience: Audience) => void): void {
    let audience = Watched.audienceOf(target);
    if (this.#audiences === undefined || audience?.members.includes(this) === true) {
      return;
    }
    if (audience === undefined) {
      if (!Object.isExtensible(target)) {
        return;
      }
      audience = new Audience();
      new Watched(target, audience);
      intercept(target, audience);
    }
    // A spread would reserve room for 16 more members.
    audience.members = audience.members.concat([this]);
    this.#audiences.push(audience);
  }

  /** With HTTP/2, each request has a stand-in for the socket, which takes no accessor. */
  #watchStandIn(request: object, socket: object): void {
    const get = (_: object, name: string | symbol): unknown => {
      if (name === 'remoteAddress') {
        this.noteAddress();
      }
      return Reflect.get(socket, name);
    };
    const watched = new Proxy(socket, { get });
    interceptProperty(request, 'socket', () => watched);
  }
}

/** Not a method of `VisitorReads`, which a socket would keep alive. */
function interceptAddress(target: object, names: string[], listener: ReadListener): void {
  const read: Reader = (get) => {
    listener.note(ADDRESS);
    return get();
  };
  for (const name of names) {
    interceptProperty(target, name, read);
  }
}

function interceptHeaders(headers: Headers, listener: ReadListener): void {
  interceptLookups(headers, (name) => {
    listener.note(name);
  });
}

/** Counts the names of a hit's `Vary` as reads of `fields`, for a cache around this one. */
export function repeatReads(vary: readonly string[], fields: object): void {
  for (const name of vary) {
    Watched.audienceOf(fields)?.note(name);
  }
}

/** Returns the `detail` of `Cache-Status` for a response that varies by fields which were read. */
export const detailOfReads = (names: readonly string[]): string | undefined =>
  names.length === 0 ? undefined : `reads-${names.join('+')}`;

/** Warns once for each of these fields that reading it costs hits. */
export function warnOfFields(cache: string, names: readonly string[]): void {
  for (const name of names) {
    warnOnce(
      `${cache} keeps a response for each ${name}, because code after the cache has read that ` +
        'header. If a logger or a rate limit reads it, put that before the cache. If the ' +
        `response never depends on it, pass ignoreHeaders: ['${name}']. If it does, send Vary`,
    );
  }
}

/** Warns once that reading the address keeps responses from being stored. */
export function warnOfAddress(cache: string): void {
  warnOnce(
    `${cache} has not stored a response, because code after the cache has read the visitor's ` +
      'address. Put loggers, rate limits and access checks before the cache, and let them read ' +
      'it before they pass the request on. If the response never depends on the address, pass ' +
      "ignoreHeaders: ['x-forwarded-for']",
  );
}
