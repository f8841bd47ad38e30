/** `checkDriver`: runs the checks of `checks.ts` on a driver, without a test framework. */

import { CacheError, kindOf, wrongType } from '../../../base/errors.js';
import { checkFunction, checkNames } from '../../../base/options.js';
import { isError } from '../../../base/platform.js';
import { within } from '../../../base/waiting.js';
import { warnOnce } from '../../../base/warning.js';
import { CheckedDriver, CHECKS, FAILURE_CHECK, LISTING_CHECK, type Check } from './checks.js';
import type { Driver } from './driver.js';
import { readDriver } from './engine.js';

/** Options of `checkDriver`. */
export interface CheckDriverOptions<D extends Driver = Driver> {
  /**
   * Makes the storage unreachable for this driver, for example by closing its connection. The last
   * check needs it, and is skipped without it.
   */
  readonly disconnect?: ((driver: D) => unknown) | undefined;
}

/** The result of `checkDriver`. */
export interface CheckDriverResult {
  /** The names of the checks that the driver has passed. */
  readonly passed: readonly string[];
  /** The names of the checks that need an option which was not set. */
  readonly skipped: readonly string[];
}

/** How long `open`, `disconnect` and `close` may take. */
const STEP_MS = 10_000;

/**
 * **Clears the storage**, so never run it on one that is in use. Then checks that a driver keeps
 * the five rules of {@link Driver}. It works in any test runner, and makes about 850 calls. If
 * the driver has `listKeys`, it checks that too, with about 1,200 more.
 *
 * It calls `open` twice. The two drivers must use the same storage, and should share no connection.
 * They are closed at the end. No check can make a write wait inside the storage, so also test that
 * such a write respects its deadline.
 *
 * ```ts no-run needs a driver
 * await checkDriver(() => myDriver(), { disconnect: (driver) => driver.close() });
 * ```
 * @throws {CacheError} `ERR_CACHE_DRIVER`: the message names the rule that the driver breaks. A
 * call that fails, or takes more than 10 seconds, counts too.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `open` is not a function that returns a driver.
 */
export async function checkDriver<D extends Driver>(
  open: () => D | Promise<D>,
  options: CheckDriverOptions<D> = {},
): Promise<CheckDriverResult> {
  if (typeof open !== 'function') {
    throw wrongType(
      `open is ${kindOf(open)}; pass a function that returns a new driver, as in () => myDriver()`,
    );
  }
  checkNames(options, ['disconnect']);
  checkFunction(options.disconnect, 'disconnect');
  warnOnce('checkDriver clears the storage of the driver');
  const drivers: D[] = [];
  try {
    while (drivers.length < 2) {
      const driver = await inTime('open', open);
      readDriver(driver);
      drivers.push(driver);
    }
    return await runChecks(drivers[0]!, drivers[1]!, options);
  } finally {
    // `disconnect` may have closed the first one already.
    const close = (driver: D) => inTime('close', () => driver.close?.());
    await Promise.allSettled([...new Set(drivers)].map(close));
  }
}

async function runChecks<D extends Driver>(
  first: D,
  second: D,
  { disconnect }: CheckDriverOptions<D>,
): Promise<CheckDriverResult> {
  const one = new CheckedDriver(first, () => inTime('disconnect', () => disconnect?.(first)));
  const two = new CheckedDriver(second, () => Promise.resolve());
  const whileConnected = two.canList ? [...CHECKS, LISTING_CHECK] : CHECKS;
  const checks = disconnect === undefined ? whileConnected : [...whileConnected, FAILURE_CHECK];
  for (const check of checks) {
    try {
      await two.clear();
      await check.run(one, two);
      if (check === whileConnected.at(-1)) {
        await two.clear();
      }
    } catch (error) {
      throw broken(check, error);
    }
  }
  const skipped = disconnect === undefined ? [FAILURE_CHECK.name] : [];
  return { passed: checks.map(({ name }) => name), skipped };
}

function broken({ name, rule }: Check, cause: unknown): CacheError {
  const seen = isError(cause) ? cause.message : `it threw ${kindOf(cause)}`;
  const what = rule === undefined ? 'the rule' : `rule ${rule},`;
  return new CacheError('ERR_CACHE_DRIVER', `the driver breaks ${what} "${name}": ${seen}`, {
    cause,
  });
}

function inTime<T>(name: string, step: () => T | Promise<T>): Promise<T> {
  return within(STEP_MS, Promise.resolve().then(step), () => {
    throw new CacheError('ERR_CACHE_DRIVER', `${name} has not ended within ${STEP_MS} ms`);
  });
}
