/** Checks what a driver answers, and turns what it throws into errors of the cache. */

import { CacheError, kindOf } from '../../../base/errors.js';
import { isA, isError } from '../../../base/platform.js';
import { CacheConnectionError } from '../../links/errors.js';
import type { DriverError, DriverKeys, DriverRow } from './driver.js';

/** Returns the answer of `get` for `count` keys, or throws. */
export function checkedRows(answer: unknown, count: number): readonly (DriverRow | undefined)[] {
  if (!Array.isArray(answer) || answer.length !== count) {
    const got = Array.isArray(answer) ? `an array of ${answer.length}` : kindOf(answer);
    throw wrongAnswer('get', got, `an array of ${count}: a row or undefined for each key`);
  }
  for (const row of answer as unknown[]) {
    if (row !== undefined) {
      checkRow(row);
    }
  }
  return answer as (DriverRow | undefined)[];
}

function checkRow(row: unknown): void {
  if (typeof row !== 'object' || row === null) {
    throw wrongAnswer('get', `${kindOf(row)} for a key`, '{ value, version, ttl } or undefined');
  }
  const { value, version, ttl } = row as Record<keyof DriverRow, unknown>;
  if (!isA(value, 'Uint8Array') || value.length === 0) {
    const got = isA(value, 'Uint8Array') ? 'empty' : kindOf(value);
    throw wrongAnswer('get', `a row whose value is ${got}`, 'the bytes in a Uint8Array');
  }
  if (!isVersion(version)) {
    throw wrongAnswer('get', `a row whose version is ${kindOf(version)}`, 'the result of set');
  }
  if (typeof ttl !== 'number' || Number.isNaN(ttl)) {
    const got = typeof ttl === 'number' ? 'NaN' : kindOf(ttl);
    throw wrongAnswer('get', `a row whose ttl is ${got}`, 'milliseconds or Infinity');
  }
}

/** Returns the answer of `set`, or throws. */
export function checkedVersion(answer: unknown): string | undefined {
  if (answer !== undefined && !isVersion(answer)) {
    const wanted = 'the new version as a string that is not empty, or undefined';
    throw wrongAnswer('set', kindOf(answer), wanted);
  }
  return answer;
}

/** Returns the answer of `delete`, or throws. */
export function checkedFlag(answer: unknown): boolean {
  if (typeof answer !== 'boolean') {
    throw wrongAnswer('delete', kindOf(answer), 'true or false');
  }
  return answer;
}

/** Returns the answer of `listKeys` for the cursor `previous`, or throws. */
export function checkedPage(answer: unknown, previous: string | undefined): DriverKeys {
  const { keys, cursor } = Object(answer) as Record<keyof DriverKeys, unknown>;
  if (!Array.isArray(keys) || !keys.every((key) => typeof key === 'string')) {
    throw wrongAnswer('listKeys', kindOf(answer), '{ keys, cursor }, with an array of strings');
  }
  const wanted = 'a string for the next page, or undefined after the last';
  if (cursor !== undefined && typeof cursor !== 'string') {
    throw wrongAnswer('listKeys', `a cursor that is ${kindOf(cursor)}`, wanted);
  }
  if (cursor !== undefined && cursor === previous) {
    throw wrongAnswer('listKeys', 'the cursor that it was called with', wanted);
  }
  return { keys, cursor };
}

function isVersion(version: unknown): version is string {
  return typeof version === 'string' && version !== '';
}

/** Returns the error for a write that was in time and met its condition, but was not made. */
export function refusedWrite(): CacheError {
  return wrongAnswer(
    'set',
    "undefined, although the write's condition was met and its deadline had not passed",
    "the new version, and check that the storage's clock is not ahead of this machine's clock",
  );
}

/** Returns the error for an answer that the contract does not allow. */
function wrongAnswer(method: string, got: string, wanted: string): CacheError {
  const message = `the driver's ${method} resolved with ${got}; return ${wanted}`;
  return new CacheError('ERR_CACHE_DRIVER', message);
}

/** Returns the error of the cache for what the driver of the engine `name` has thrown. */
export function failureOf(name: string, cause: unknown): CacheError {
  const { code } = Object(cause) as DriverError;
  const reason = isError(cause) ? cause.message : `the driver threw ${kindOf(cause)}`;
  if (code === 'ERR_CACHE_FORMAT') {
    return new CacheError(code, `the engine '${name}' cannot be used: ${reason}`, { cause });
  }
  // `refusalOf` finds the code of a refused login in the cause.
  const what = code === 'ERR_CACHE_AUTH' ? 'refuses the login' : 'failed';
  const message = `the engine '${name}' ${what}: ${reason}`;
  return new CacheConnectionError('ERR_CACHE_CONNECTION', message, { cause });
}
