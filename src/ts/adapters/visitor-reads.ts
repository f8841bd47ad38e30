/**
 * Notes whether code after a cache reads what says who the visitor is, although the key leaves it
 * out: the fields of {@link VISITOR_FIELDS}, and the address of the connection. A response then
 * varies by those fields. No field stands for the address, so after that read nothing is stored.
 *
 * A copy of all fields is no read: frameworks and session libraries make one for each request. Nor
 * is anything else observed. What is noted here can only cause misses; lists decide on the rest.
 *
 * This cannot replace the lists: a language detector or an `AsyncLocalStorage` carries a field past
 * it.
 */

import { warnOnce } from '../base/warning.js';
import { VISITOR_FIELDS } from '../http/rules/harmless.js';
import { interceptLookups, interceptProperty, prototypeWith } from './intercept.js';
import { eventOf, type LambdaEvent } from './lambda-event.js';

/** Stands for the address among the names. No field can have this name. */
const ADDRESS = ':address';

/** Of `Forwarded`, the key leaves out the part with the address. */
const WATCHED = /* @__PURE__ */ new Set(
  /* @__PURE__ */ [...VISITOR_FIELDS, 'forwarded'].flatMap((names) => names.split(' ')),
);

/** Getters of Express and Fastify that read the address only to decide whether to trust a proxy. */
const OF_THE_ORIGIN = ['protocol', 'host', 'hostname'];

const INSPECT = /* @__PURE__ */ Symbol.for('nodejs.util.inspect.custom');

/** Counts reads of a name. A negative `count` takes back those of a copy. */
type Notify = (name: string, count?: number) => void;

/** Who watches an object. A socket outlives its requests, and a request may pass several caches. */
const audiences = /* @__PURE__ */ new WeakMap<object, Set<Notify>>();

/** The parts of a request of Node. Imitations may lack some. */
interface NodeRequest {
  readonly headers?: object;
  readonly socket?: object | null;
  readonly httpVersionMajor?: number;
}

/** The reads during one run of a handler. */
export class VisitorReads {
  /** Adapters turn it off while earlier middleware runs, since that runs for hits too. */
  isOn = true;
  readonly #isIgnored: (name: string) => boolean;
  readonly #counts = new Map<string, number>();
  readonly #audiences: Set<Notify>[] = [];
  #isClosed = false;

  /** `isIgnored` says whether the option `ignoreHeaders` names a field. */
  constructor(isIgnored: (name: string) => boolean) {
    this.#isIgnored = isIgnored;
  }

  /** The fields that the response varies by, sorted. */
  get fields(): string[] {
    const counts = (name: string): boolean => this.#has(name) && !this.#isIgnored(name);
    return [...this.#counts.keys()].filter((name) => name !== ADDRESS && counts(name)).sort();
  }

  /** Whether the response may depend on the address of the connection. */
  get hasAddress(): boolean {
    return this.#has(ADDRESS) && !this.#isIgnored('x-forwarded-for');
  }

  /** Notes a read of the address that an adapter has seen. */
  noteAddress(): void {
    this.#note(ADDRESS);
  }

  /** Watches a request of Node. `wrapper` is the request of a framework that has its own. */
  watchNode(request: NodeRequest, wrapper = request): void {
    const { headers, socket } = request;
    this.watchRecord(headers ?? {});
    this.#watchResults(request, 'headersDistinct');
    // An app may replace them. Fastify then returns a new copy each time.
    this.#watchResults(wrapper, 'headers');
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
    for (const name of OF_THE_ORIGIN) {
      interceptProperty(wrapper, name, (get) => this.during(false, get));
    }
  }

  /** Watches the address in an event of Lambda. */
  watchEvent(event: LambdaEvent | undefined): void {
    this.watchAddress(event?.requestContext.http ?? event?.requestContext.identity, 'sourceIp');
  }

  /** Watches the property of `target` that has the address, if there is one. */
  watchAddress(target: unknown, name: string): void {
    if (typeof target === 'object' && target !== null && name in target) {
      this.#join(target, (notify) => {
        interceptProperty(target, name, (get) => {
          notify(ADDRESS);
          return get();
        });
      });
    }
  }

  /** Watches the fields of a standard request. */
  watchHeaders(headers: Headers): void {
    this.#join(headers, (notify) => {
      interceptLookups(headers, (name) => {
        notify(name);
      });
    });
  }

  /** Watches an object that has fields by their names. */
  watchRecord(fields: object): void {
    if (Object.isExtensible(fields)) {
      this.#join(fields, (notify) => {
        interceptRecord(fields, notify);
      });
    } else {
      // Reads of a frozen object cannot be seen.
      WATCHED.forEach((name) => {
        this.#note(name);
      });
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
    this.#isClosed = true;
    for (const audience of this.#audiences.splice(0)) {
      audience.delete(this.#note);
    }
  };

  readonly #note: Notify = (name, count) => {
    if (this.isOn && !this.#isClosed && (name === ADDRESS || WATCHED.has(name))) {
      this.#counts.set(name, Math.max(0, (this.#counts.get(name) ?? 0) + (count ?? 1)));
    }
  };

  #has(name: string): boolean {
    return (this.#counts.get(name) ?? 0) > 0;
  }

  /** Joins the audience of an object. The first to do so calls `intercept`. */
  #join(target: object, intercept: (notify: Notify) => void): void {
    let audience = audiences.get(target);
    if (this.#isClosed || audience?.has(this.#note) === true) {
      return;
    }
    if (audience === undefined) {
      audience = new Set();
      audiences.set(target, audience);
      intercept(notifierOf(audience));
    }
    this.#audiences.push(audience.add(this.#note));
  }

  /** Watches the fields that a getter returns. */
  #watchResults(target: object, name: string): void {
    interceptProperty(target, name, (get) => {
      const fields = get();
      if (typeof fields === 'object' && fields !== null) {
        this.watchRecord(fields);
      }
      return fields;
    });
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

/** Not a closure of `VisitorReads`, which a socket would keep alive. */
function notifierOf(audience: Set<Notify>): Notify {
  return (name, count) => {
    for (const notify of audience) {
      notify(name, count);
    }
  };
}

/** Reports the reads of an object's fields, and of the names that it lacks. */
function interceptRecord(fields: object, notify: Notify): void {
  // Copies leave out the pseudo-fields of HTTP/2.
  const names = Object.keys(fields).filter((name) => !name.startsWith(':'));
  const copies = new CopyDetector(() => names.filter((it) => Object.hasOwn(fields, it)), notify);
  for (const name of names.some((it) => WATCHED.has(it)) ? names : []) {
    interceptProperty(fields, name, (get) => {
      notify(name);
      copies.noteRead(name);
      return get();
    });
  }
  const traps: ProxyHandler<object> = {
    get(parent, name, receiver) {
      if (typeof name === 'string') {
        notify(name);
      }
      // Otherwise `console.log` would show `[Getter/Setter]` for each value.
      const isShown = name === INSPECT && receiver === fields;
      return isShown ? () => ({ ...fields }) : (Reflect.get(parent, name, receiver) as unknown);
    },
    has(parent, name) {
      notify(String(name));
      return name in parent;
    },
  };
  Object.setPrototypeOf(fields, prototypeWith(Reflect.getPrototypeOf(fields), traps));
}

/** With fewer fields, a handler may well read all of them in their order. */
const COPIED_FIELDS_MIN = 3;

/** Takes back the reads of a copy, which reads each field in turn, and all equally often. */
class CopyDetector {
  readonly #namesOf: () => string[];
  readonly #notify: Notify;
  /** The names when the last sequence of reads began, and how often it has read each so far. */
  #names: string[] = [];
  #counts: number[] = [];
  /** How often a copy that has just ended may read its last field again. */
  #repeatsLeft = 0;

  constructor(namesOf: () => string[], notify: Notify) {
    this.#namesOf = namesOf;
    this.#notify = notify;
  }

  noteRead(name: string): void {
    const at = this.#counts.length;
    if (this.#repeatsLeft > 0 && name === this.#names.at(-1)) {
      this.#repeatsLeft--;
      this.#notify(name, -1);
      return;
    }
    this.#repeatsLeft = 0;
    if (at > 0 && name === this.#names[at - 1]) {
      this.#counts[at - 1]!++;
    } else if (at === 0 || name !== this.#names[at]) {
      this.#names = this.#namesOf();
      this.#counts = name === this.#names[0] ? [1] : [];
    } else if (at < this.#names.length - 1) {
      this.#counts.push(1);
    } else {
      this.#endCopy();
    }
  }

  #endCopy(): void {
    const names = this.#names;
    const each = Math.min(...this.#counts);
    this.#counts = [];
    if (names.length >= COPIED_FIELDS_MIN) {
      for (const name of names) {
        this.#notify(name, name === names.at(-1) ? -1 : -each);
      }
      this.#repeatsLeft = each - 1;
    }
  }
}

/** Counts the names of a hit's `Vary` as reads of `fields`, for a cache around this one. */
export function repeatReads(vary: readonly string[], fields: object): void {
  for (const name of vary) {
    audiences.get(fields)?.forEach((notify) => {
      notify(name);
    });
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
      'address. Put loggers, rate limits and access checks before the cache. If the response ' +
      "never depends on the address, pass ignoreHeaders: ['x-forwarded-for']",
  );
}
