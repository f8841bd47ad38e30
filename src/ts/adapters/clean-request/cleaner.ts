/**
 * The rules of `cleanRequest`. It takes from a request what differs between visitors, before any
 * other code sees it. What remains is in the key of either cache, so they share no state. A name
 * that the options lack is hidden from the whole app, and cannot shape a stored response.
 *
 * Unknown fields stay, and so stay in the key. They may be an API key, or restrict what a visitor
 * may do. The address stays too: without it, each visitor would seem to come from the proxy.
 *
 * `cleanRequest` has to be the first middleware. A cache that hid fields only from the handler
 * would share whatever earlier middleware has derived from them.
 */

import { describe, kindOf, wrongType } from '../../base/errors.js';
import { memoized } from '../../base/memoized.js';
import { checkNames } from '../../base/options.js';
import { warnOnce } from '../../base/warning.js';
import { anyOf, hashOfJson, type RequestFields } from '../../http/rules/request-fields.js';
import { filtersOf, type CookieFilter } from './cookies.js';
import { BY_VALUE, OF_DEVICE, OF_ORIGIN, TRACKING } from './names.js';

/** Options of `cleanRequest`. They say what your app still sees of a GET or HEAD request. */
export interface CleanRequestOptions {
  /**
   * The names of all cookies that your server reads, or `[]` if it reads none. If you forget the
   * session's cookie, members look signed out, and a session that is saved replaces theirs.
   *
   * A name also covers longer ones, such as `cart.sig`, and those with the prefix `__Secure-` or
   * `__Host-`. End it with `=` to rule out longer ones.
   */
  cookies: readonly string[];
  /**
   * Headers that your pages depend on, such as `'cf-ipcountry'` or `'user-agent'`. They stay, and
   * each of their values has its own responses. That also holds for a header that the cache
   * otherwise ignores, such as `'x-forwarded-for'`. A `*` stands for any text.
   * @defaultValue none
   */
  headers?: readonly string[];
  /**
   * The languages of your site, such as `['en', 'de']`. `Accept-Language` becomes the one that the
   * visitor likes best, or else the first. Each language has its own responses.
   * @defaultValue none, so `Accept-Language` is removed, and reading it throws
   */
  languages?: readonly string[];
  /**
   * The query parameters that your app reads. All others are removed. A name also covers its forms
   * with brackets, such as `filter[color]`.
   * @defaultValue all but `utm_*` and well-known click ids, such as `gclid` and `fbclid`
   */
  query?: readonly string[];
}

/** The new values of a request's fields; `''` for those to remove. */
export type FieldChanges = ReadonlyMap<string, string>;

/** Puts the fields of the option `headers` into the key, which would leave out `User-Agent`. */
const KEPT_FIELD = 'tidecache-kept';

/** How each browser's list of types for a page begins, and what all of them have. */
const PAGE_TYPES_START = 'text/html,application/xhtml+xml,';
const PAGE_TYPES = `${PAGE_TYPES_START}application/xml;q=0.9,*/*;q=0.8`;

/** How many ranges of `Accept-Language` are read. */
const RANGES_MAX = 20;

const USAGE = "pass the names of your app's cookies, as in cleanRequest({ cookies: ['session'] })";

/** The rules of one `cleanRequest`. */
export class Cleaner {
  readonly #cookies: CookieFilter;
  readonly #kept: RegExp | undefined;
  readonly #languages: readonly string[] | undefined;
  readonly #query: readonly string[] | undefined;
  readonly #tracking = anyOf(TRACKING.split(' '), '');
  readonly #ofOrigin = anyOf(OF_ORIGIN.split(' '), '');
  readonly #ofDevice = anyOf(OF_DEVICE.split(' '), '');

  /** Throws if an option is invalid. */
  constructor(options: CleanRequestOptions) {
    if (typeof options !== 'object' || (options as unknown) === null || Array.isArray(options)) {
      throw wrongType(`the options are ${kindOf(options)}, not an object; ${USAGE}`);
    }
    checkNames(options, ['cookies', 'headers', 'languages', 'query']);
    this.#cookies = filtersOf(options.cookies, 'cookies', USAGE).first;
    const headers = listOf(options, 'headers', /^[\w*.-]+$/, "['cf-ipcountry']");
    this.#kept = headers?.length ? anyOf(headers, 'i') : undefined;
    this.#languages = listOf(options, 'languages', /^[a-z]+(-[a-z\d]+)*$/i, "['en', 'pt-BR']");
    this.#query = listOf(options, 'query', /./, "['page']");
    if (this.#languages?.length === 0) {
      throw wrongType("languages is empty; pass your site's languages, such as ['en', 'pt-BR']");
    }
  }

  /** Returns a URL or a target without the parameters that are not kept. */
  readonly cleanUrl = (url: string): string => {
    const at = url.indexOf('?');
    if (at === -1) {
      return url;
    }
    const pairs = url.slice(at + 1).split('&');
    const kept = pairs.filter((pair) => this.#keepsParameter(nameOfParameter(pair)));
    return kept.length === 0 ? url.slice(0, at) : `${url.slice(0, at)}?${kept.join('&')}`;
  };

  /** Returns how the fields of a request change. */
  changesOf(headers: RequestFields): FieldChanges {
    const changes = new Map<string, string>();
    const kept: [string, unknown][] = [];
    for (const name of Object.keys(headers)) {
      const kind = this.#kindOf(name);
      if (kind === 'kept') {
        kept.push([name, headers[name]]);
      } else if (kind === 'origin' || kind === 'device') {
        changes.set(name, '');
      } else if (kind === 'by value') {
        const value = this.#newValueOf(name, headers[name]);
        if (value !== undefined) {
          changes.set(name, value);
        }
      }
    }
    if (this.#languages !== undefined && this.#kindOf('accept-language') !== 'kept') {
      changes.set('accept-language', bestOf(this.#languages, headers['accept-language']));
    }
    if (kept.length > 0) {
      changes.set(KEPT_FIELD, hashOfJson(kept.sort(([one], [other]) => (one < other ? -1 : 1))));
    }
    return changes;
  }

  /** Whether the app must not read a field, even if this request did not have it. */
  forbids(name: string): boolean {
    const isReplaced = name === 'accept-language' && this.#languages !== undefined;
    return !isReplaced && this.#kindOf(name) === 'origin';
  }

  /** Whether a field is of a kind that is removed from some requests. */
  mayRemove(name: string): boolean {
    return this.#kindOf(name) !== 'other';
  }

  readonly #kindOf = memoized((name): 'kept' | 'origin' | 'device' | 'by value' | 'other' => {
    if (name === KEPT_FIELD) {
      // A client must not choose it.
      return 'device';
    }
    if (this.#kept?.test(name) === true) {
      return 'kept';
    }
    if (this.#ofOrigin.test(name)) {
      return 'origin';
    }
    if (name === 'cookie' || name === 'accept' || BY_VALUE.has(name)) {
      return 'by value';
    }
    return this.#ofDevice.test(name) ? 'device' : 'other';
  });

  /** Returns `undefined` if the field stays as it is. */
  #newValueOf(name: string, value: RequestFields[string]): string | undefined {
    if (name === 'cookie') {
      return this.#cookies(joined(value));
    }
    if (name === 'accept') {
      const isOfBrowser = value !== PAGE_TYPES && String(value).startsWith(PAGE_TYPES_START);
      return isOfBrowser ? PAGE_TYPES : undefined;
    }
    return BY_VALUE.get(name)!.test(String(value)) ? '' : undefined;
  }

  #keepsParameter(name: string): boolean {
    const covers = (listed: string): boolean => name === listed || name.startsWith(`${listed}[`);
    return this.#query?.some(covers) ?? !this.#tracking.test(name);
  }
}

function listOf(
  options: CleanRequestOptions,
  option: 'headers' | 'languages' | 'query',
  form: RegExp,
  example: string,
): string[] | undefined {
  const names: unknown = options[option];
  if (names === undefined) {
    return undefined;
  }
  if (!Array.isArray(names)) {
    throw wrongType(`${option} is ${describe(names)}; pass an array, such as ${example}`);
  }
  return Array.from(names as unknown[], (name, at) => {
    if (typeof name !== 'string' || !form.test(name)) {
      throw wrongType(`${option}[${at}] is ${describe(name)}; pass names, such as ${example}`);
    }
    return name;
  });
}

const joined = (cookies: string | string[] = ''): string =>
  Array.isArray(cookies) ? cookies.join('; ') : cookies;

/** Returns the decoded name of a pair such as `page=2`. */
function nameOfParameter(pair: string): string {
  const end = pair.indexOf('=');
  const name = end === -1 ? pair : pair.slice(0, end);
  return /[%+]/.test(name) ? (new URLSearchParams(`&${name}`).keys().next().value ?? '') : name;
}

/** Returns the language that a visitor likes best. */
function bestOf(languages: readonly string[], header: unknown = ''): string {
  const weightOf = (range: string): number => Number(/;\s*q=([\d.]+)/.exec(range)?.[1] ?? 1);
  const primaryOf = (tag: string): string => tag.toLowerCase().split('-', 1)[0]!;
  const ranges = String(header).toLowerCase().split(',', RANGES_MAX).filter(weightOf);
  for (const range of ranges.sort((one, other) => weightOf(other) - weightOf(one))) {
    const tag = range.split(';', 1)[0]!.trim();
    const found =
      languages.find((it) => it.toLowerCase() === tag) ??
      languages.find((it) => it.toLowerCase() === primaryOf(tag)) ??
      languages.find((it) => primaryOf(it) === primaryOf(tag));
    if (found !== undefined) {
      return found;
    }
  }
  return languages[0]!;
}

/** Whether a request is of a kind that is cleaned. No other is ever answered from a cache. */
export const isCleanable = (method: string | undefined, upgrade: unknown): boolean =>
  (method === 'GET' || method === 'HEAD') && !upgrade;

/** Throws for a read of a field that {@link Cleaner.forbids}. */
export function refuseRead(name: string): never {
  const option = name === 'accept-language' ? "languages: ['en', ...]" : `headers: ['${name}']`;
  const message = `the app reads ${name}, which cleanRequest has removed; pass it ${option}`;
  // Some detectors catch the error, and fall back to their default.
  warnOnce(message);
  throw wrongType(message);
}

/** Warns of a request that stays whole, which costs hits and discloses nothing. */
export function warnOfEarlierCode(): void {
  warnOnce(
    'cleanRequest does nothing, because earlier code may have read what it would remove. Add it ' +
      'to the outermost app, before all other middleware and plugins',
  );
}
