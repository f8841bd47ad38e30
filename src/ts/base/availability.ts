/**
 * The options `whenUnavailable` and `consistency`. A local cache checks and ignores them, so that
 * one program runs on either class.
 */

import { describe, wrongType } from './errors.js';
import type { AvailabilityOptions } from './types.js';

const isReaction = (given: unknown): boolean => given === 'fail' || given === 'load';
const isConsistency = (given: unknown): boolean =>
  given === 'one' || given === 'quorum' || given === 'all';

/** Throws a `TypeError` if one of them has an unknown value. */
export function checkAvailability({ whenUnavailable, consistency }: AvailabilityOptions): void {
  if (whenUnavailable !== undefined && !isReaction(whenUnavailable)) {
    throw wrongType(`whenUnavailable is ${describe(whenUnavailable)}; give 'fail' or 'load'`);
  }
  if (consistency !== undefined && !isConsistency(consistency)) {
    throw wrongType(`consistency is ${describe(consistency)}; give 'one', 'quorum' or 'all'`);
  }
}

/** Whether an argument sets one of them, and so is neither a default value nor a mistake. */
export function setsAvailability(given: unknown): boolean {
  const { whenUnavailable, consistency } = Object(given) as AvailabilityOptions;
  return isReaction(whenUnavailable) || isConsistency(consistency);
}
