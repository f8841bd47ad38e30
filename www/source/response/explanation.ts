/** The question that the panel asks its workers, and their answer. */

import type { Pasted } from './paste.mjs';

/** The visitor's input. */
export interface Question {
  readonly pasted: Pasted;
  /** A private cache in a browser or on a server, or a shared cache, which is on a server. */
  readonly cache: 'browser' | 'server' | 'shared';
  readonly laterSeconds: number;
  readonly isOriginDown: boolean;
}

/** A window in which the stored response is served. Its bounds are ages in seconds. */
export interface Span {
  readonly name: string;
  readonly kind: 'fresh' | 'revalidate' | 'error' | 'offline';
  readonly from: number;
  readonly to: number;
}

/** What the cache did with the response, and why. */
export interface Explanation {
  readonly verdict: string;
  readonly reasons: readonly string[];
  readonly spans: readonly Span[];
  /** The age of the response at the second request, in seconds, and its state then. */
  readonly age: number;
  readonly state: string;
  /** The status and the `Cache-Status` header of the response to the second request. */
  readonly status: number;
  readonly cacheStatus: string;
  /** The headers that the cache added to its second origin request, if it sent one. */
  readonly asked: readonly string[] | undefined;
}
