/**
 * Adds `Cache-Status` to the head that Node writes.
 *
 * Earlier middleware, such as express-session, may have wrapped `writeHead` and set a cookie there.
 * No public method runs between such a hook and Node. But hooks change the head by `setHeader`, so
 * the status is worked out again after each such call.
 */

import { members } from '../http/rules/fields.js';
import { FieldMap, type NodeFields } from './field-map.js';
import type { Head } from './heads.js';
import { forbidsReuse } from './lifetimes.js';
import { hasHooks, withGiven } from './written-head.js';

type Method = (...given: unknown[]) => unknown;

/** What is used of Node's response. */
interface Response {
  readonly headersSent: boolean;
  getHeaders(): NodeFields;
  getHeader(name: string): NodeFields[string];
  writeHead: Method;
  setHeader: Method;
  appendHeader?: Method;
  removeHeader: Method;
}

/** What a cache adds to a response that it has not made. */
export interface Additions {
  /** Whether a head without `Cache-Control` gets `private`, since a CDN would store it. */
  readonly isForUser: boolean;
  /** Returns the member of `Cache-Status` for a head, if there is one. It must change nothing. */
  statusFor(head: Head): string | undefined;
}

/** A user's hit has its status already, but middleware may still change its `Cache-Control`. */
export const OF_USERS_HIT: Additions = { isForUser: true, statusFor: () => undefined };

const NAME = 'cache-status';

/** The fields that decide whether a response is stored. */
const DECISIVE = /^(cache-control|set-cookie|vary|expires|age|content-(type|length|security-.*))$/;

/** Makes the additions when the head is written. Returns a function that cancels this. */
export function addToHead(target: object, additions: Additions): () => void {
  const response = target as Response;
  const { writeHead } = response as Partial<Response>;
  if (writeHead === undefined) {
    return () => undefined;
  }
  const wasHooked = hasHooks(response);
  let isDue = true;
  const adding = (...passed: unknown[]): unknown => {
    if (!isDue || response.headersSent) {
      return writeHead.apply(response, passed);
    }
    isDue = false;
    const given = additions.isForUser ? withStricterControl(response, passed) : passed;
    const headers = withGiven(FieldMap.ofNode(response.getHeaders()), given);
    new StatusField(response, { status: Number(given[0]), headers }, additions).start(wasHooked);
    // Once a field is set, Node no longer takes a list of pairs.
    const flat = given.map((it) => (Array.isArray(it) && Array.isArray(it[0]) ? it.flat() : it));
    return writeHead.apply(response, flat);
  };
  response.writeHead = adding;
  return () => {
    isDue = false;
    if (response.writeHead === adding) {
      // After a `delete`, V8 would be slow with all of the response.
      response.writeHead = writeHead;
    }
  };
}

/**
 * A field that is passed to `writeHead` replaces the one that was set. So the `private` that a
 * user's page gets by default would hide the app's `no-store` or `no-cache` from the browser.
 */
function withStricterControl(response: Response, given: unknown[]): unknown[] {
  const own = String(response.getHeader('cache-control') ?? '');
  if (!forbidsReuse(own)) {
    return given;
  }
  // `private="Set-Cookie"` would let a CDN store the page.
  const isUnshared = members(own).some((it) => /^(no-store|private)$/i.test(it));
  const control = isUnshared ? own : `private, ${own}`;
  const isPrivate = (it: unknown): it is NodeFields =>
    (it as NodeFields | undefined)?.['cache-control'] === 'private';
  return given.map((it) => (isPrivate(it) ? { ...it, 'cache-control': control } : it));
}

/** The field of one response, while its head is being written. */
class StatusField {
  readonly #response: Response;
  readonly #setHeader: Method;
  /** The head as it would be sent now. */
  readonly #head: Head;
  readonly #additions: Additions;
  #member: string | undefined;

  constructor(response: Response, head: Head, additions: Additions) {
    this.#response = response;
    this.#setHeader = response.setHeader.bind(response);
    this.#head = head;
    this.#additions = additions;
  }

  start(isHooked: boolean): void {
    const { headers } = this.#head;
    if (this.#additions.isForUser && headers.get('cache-control') === null) {
      headers.append('cache-control', 'private');
      this.#setHeader('cache-control', 'private');
    }
    this.#update();
    // A field that is passed to `writeHead` replaces the one that was set.
    if (this.#member !== undefined && (isHooked || headers.get(NAME) !== null)) {
      this.#follow('setHeader');
      this.#follow('appendHeader');
      this.#follow('removeHeader');
    }
  }

  #follow(name: 'setHeader' | 'appendHeader' | 'removeHeader'): void {
    const response = this.#response;
    const method = response[name];
    const following = (...given: unknown[]): unknown => {
      const result = method!.apply(response, given);
      const field = String(given[0]).toLowerCase();
      if (
        DECISIVE.test(field) ? this.#takeOver(field) : field === NAME && name !== 'removeHeader'
      ) {
        this.#update();
      }
      return result;
    };
    if (method !== undefined) {
      response[name] = following;
    }
  }

  /** Copies a field of the response into the head. Returns whether that has changed. */
  #takeOver(name: string): boolean {
    const { headers } = this.#head;
    const now = FieldMap.ofNode({ [name]: this.#response.getHeader(name) });
    const isSame =
      name === 'set-cookie' ? now.hasCookiesOf(headers) : now.get(name) === headers.get(name);
    if (name === 'set-cookie') {
      headers.cookies = now.cookies;
    } else {
      headers.values.delete(name);
      headers.appendAll(now);
    }
    return !isSame;
  }

  #update(): void {
    const member = this.#additions.statusFor(this.#head);
    if (member !== undefined) {
      const present = this.#response.getHeader(NAME);
      const members = present === undefined ? [] : [present].flat().join(', ').split(', ');
      const others = members.filter((it) => it !== '' && it !== this.#member);
      this.#member = member;
      this.#setHeader(NAME, [...others, member].join(', '));
    }
  }
}
