/**
 * The rules that the named strategies need in a private cache, without WebAssembly. The build
 * replaces `rules.ts` by this file in `tidecache/http/lite`, which saves a worker 18 kB. Tests
 * compare it with the module.
 */

import {
  byteRange,
  fieldOf,
  headBlock,
  headPairs,
  members,
  ownUrls,
  type RangePlan,
} from './fields.js';
import type { Rules as AllRules } from './rules.js';
import type { RequestHead, ResponseHead, StoredHead } from './rules.js';

/** Whether this build has the rules for `HttpSemantics` and shared caches. */
export const HAS_STANDARD = false;

/** The hop-by-hop fields (RFC 9111, 3.1). */
const OF_CONNECTION =
  /^((proxy-)?connection|keep-alive|proxy-auth.*|te|transfer-encoding|upgrade)$/;

type Needed = 'variantKey' | 'headersToStore' | 'headersToServe' | 'validates' | 'range';

/** The methods of the same names in `rules.ts`, for whole responses. */
export class Rules implements Pick<AllRules, Needed | 'invalidates'> {
  variantKey(vary = '', request = ''): string | undefined {
    const names = [...new Set(members(vary.toLowerCase()))].sort();
    const pairs = names.flatMap((name): [string, string][] => {
      const value = fieldOf(request, name);
      const isAnyCase = /^accept(-language|-encoding|-charset)?$/.test(name);
      const list = members(isAnyCase ? value?.toLowerCase() : value);
      const sorted = name === 'accept-language' ? list.sort() : list;
      return value === undefined ? [] : [[name, sorted.join(', ')]];
    });
    return names.includes('*') ? undefined : headBlock(pairs);
  }

  headersToStore({ headers }: ResponseHead): string {
    const listed = /no-cache="([^"]*)/i.exec(fieldOf(headers, 'cache-control') ?? '')?.[1];
    const named = members([listed, fieldOf(headers, 'connection')].join().toLowerCase());
    const isKept = (name: string): boolean => !OF_CONNECTION.test(name) && !named.includes(name);
    return headBlock(headPairs(headers).filter(([name]) => isKept(name)));
  }

  headersToServe({ headers, requestedAt, receivedAt }: StoredHead, now: number): string {
    // RFC 9111, 4.2.3.
    const stated = Number(/^\d+(?= *(,|$))/.exec(fieldOf(headers, 'age') ?? '')?.[0] ?? 0) * 1000;
    const apparent = receivedAt - dateOf(headers, 'date') || 0;
    const initial = Math.max(apparent, stated + Math.max(0, receivedAt - requestedAt));
    const age = Math.floor((initial + Math.max(0, now - receivedAt)) / 1000);
    return `${headers.replace(/^age:.*\n/gm, '')}age:${age}\n`;
  }

  validates({ headers }: RequestHead, stored: StoredHead): boolean {
    const tags = fieldOf(headers, 'if-none-match');
    const own = fieldOf(stored.headers, 'etag')?.replace('W/', '');
    const isSame =
      tags === undefined
        ? dateOf(stored.headers, 'last-modified') <= dateOf(headers, 'if-modified-since')
        : tags === '*' || members(tags).some((tag) => tag.replace('W/', '') === own);
    return stored.status === 200 && isSame;
  }

  range({ method, headers }: RequestHead, stored: StoredHead, length: number): RangePlan {
    const ifRange = fieldOf(headers, 'if-range');
    const validator = fieldOf(stored.headers, ifRange?.startsWith('"') ? 'etag' : 'last-modified');
    const isAsked =
      method === 'GET' && stored.status === 200 && (ifRange ?? validator) === validator;
    return byteRange((isAsked && fieldOf(headers, 'range')) || '', length);
  }

  invalidates({ method, url }: RequestHead, { headers, status }: ResponseHead): readonly string[] {
    const isWrite = !/^(GET|HEAD|OPTIONS|TRACE)$/.test(method) && status >= 200 && status < 400;
    const references = ['location', 'content-location'].map((name) => fieldOf(headers, name) ?? '');
    return isWrite ? ownUrls(url, references) : [];
  }
}

/** Returns NaN for a missing or invalid date, so that every comparison with it is false. */
const dateOf = (headers: string, name: string): number => Date.parse(fieldOf(headers, name) ?? '');
