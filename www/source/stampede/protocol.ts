/** The constants and messages that the stampede panel and its worker share. */

import type { Health } from './database';

/** The number of distinct keys that are requested. */
export const HOT_KEYS = 2;
/** The time that one sample covers. */
export const SAMPLE_MS = 250;
/** A request is slow if it waits longer than this, for an answer or for an error. */
export const SLOW_MS = 100;

/** The panel's message that makes the worker advance the simulation. */
export interface Order extends Health {
  /** How many samples to simulate. */
  readonly samples: number;
  readonly requestsPerSecond: number;
  /** Whether to expire the hot keys before simulating. */
  readonly expires: boolean;
}

/** What happened in one lane during {@link SAMPLE_MS}. */
export interface Counts {
  /** The queries that were sent. */
  queries: number;
  /** The most queries that were running or waiting at the same time. */
  peak: number;
  /** The requests that waited longer than {@link SLOW_MS}. */
  slow: number;
  /** The requests that got no answer. */
  failed: number;
  /** The age of the oldest answer; `undefined` if there was no answer. */
  oldestMs: number | undefined;
}

/** The counts of all lanes, in their order. The worker answers an order with a list of samples. */
export type Sample = readonly Counts[];
