/**
 * The checks of `checkDriver`. Each gets two drivers for the same empty storage, and throws an
 * error that says what it has seen. None depends on how fast the storage or the machine is.
 */

import { pause, within } from '../../../base/waiting.js';
import { checkedFlag, checkedPage, checkedRows, checkedVersion } from './answers.js';
import type { Driver, DriverCall, DriverError, DriverKeys, DriverWrite } from './driver.js';
import { readDriver } from './engine.js';
import type { Row } from './rows.js';

/** One check. `rule` is its number in the contract, if it has one. */
export interface Check {
  readonly name: string;
  readonly rule?: number;
  run(one: CheckedDriver, two: CheckedDriver): Promise<void>;
}

const HOUR_MS = 3_600_000;
/** How long a call may take. */
const CALL_MS = 10_000;
/** How long calls may try to reach a storage that is disconnected. */
const DISCONNECTED_MS = 300;
/** How much a TTL may be off. Leases last two seconds. */
const TTL_ERROR_MS = 500;
/** How many keys are listed: more than the 1,000 after which many storages end a page. */
const LISTED_KEYS = 1100;
/** After this many pages a listing counts as endless. */
const PAGES_MAX = 10 * LISTED_KEYS;

/** A driver whose calls have defaults and a time limit, and whose answers are checked. */
export class CheckedDriver {
  readonly maxValueBytes: number;
  readonly canList: boolean;
  readonly disconnect: () => Promise<unknown>;
  callMs = CALL_MS;
  readonly #driver: Driver;

  constructor(driver: Driver, disconnect: () => Promise<unknown>) {
    this.#driver = driver;
    this.maxValueBytes = readDriver(driver).maxValueBytes;
    this.canList = typeof driver.listKeys === 'function';
    this.disconnect = disconnect;
  }

  async getMany(keys: readonly string[]): Promise<Row[]> {
    const answer = await this.#call('get', (call) => this.#driver.get(keys, call));
    return checkedRows(answer, keys.length).map((row) => (row && row.ttl > 0 ? row : undefined));
  }

  async get(key: string): Promise<Row> {
    return (await this.getMany([key]))[0];
  }

  async text(key: string): Promise<string | undefined> {
    return textOf(await this.get(key));
  }

  async set(
    key: string,
    value: string | Uint8Array,
    how: Partial<DriverWrite> = {},
  ): Promise<string | undefined> {
    const bytes = typeof value === 'string' ? new TextEncoder().encode(value) : value;
    const deadline = Date.now() + this.callMs;
    const write = { ttl: HOUR_MS, ifAbsent: false, ifVersion: undefined, deadline, ...how };
    const send = (call: DriverCall) => this.#driver.set(key, bytes, { ...write, ...call });
    return checkedVersion(await this.#call('set', send));
  }

  /** Writes a row without a condition, and resolves with its version. */
  async put(key: string, value: string | Uint8Array, ttl = HOUR_MS): Promise<string> {
    const version = await this.set(key, value, { ttl });
    expect(version !== undefined, 'a set without a condition resolved with undefined');
    return version;
  }

  async delete(key: string): Promise<boolean> {
    return checkedFlag(await this.#call('delete', (call) => this.#driver.delete(key, call)));
  }

  async clear(): Promise<void> {
    await this.#call('clear', (call) => this.#driver.clear(call));
  }

  async page(prefix: string, cursor?: string): Promise<DriverKeys> {
    const send = (call: DriverCall) => this.#driver.listKeys!(prefix, cursor, call);
    return checkedPage(await this.#call('listKeys', send), cursor);
  }

  /** Resolves with the keys of the page `first` and of all later pages. */
  async listFrom(prefix: string, first: DriverKeys): Promise<Set<string>> {
    const keys = new Set(first.keys);
    let page = first;
    for (let pages = 1; page.cursor !== undefined; pages++) {
      expect(pages < PAGES_MAX, `listKeys still has a cursor after ${pages} pages`);
      page = await this.page(prefix, page.cursor);
      page.keys.forEach((key) => keys.add(key));
    }
    return keys;
  }

  #call(method: string, send: (call: DriverCall) => Promise<unknown>): Promise<unknown> {
    const controller = new AbortController();
    const answer = Promise.resolve({ signal: controller.signal }).then(send);
    return within(this.callMs, answer, () => {
      const late = new Error(`${method} has not answered within ${this.callMs} ms`);
      controller.abort(late);
      throw late;
    });
  }
}

function expect(isTrue: boolean, otherwise: string): asserts isTrue {
  if (!isTrue) {
    throw new Error(otherwise);
  }
}

function textOf(row: Row): string | undefined {
  return row && new TextDecoder().decode(row.value);
}

function times<T>(count: number, make: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => make(at)));
}

async function checkBytes(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  const byteAt = (at: number): number => (at ^ (at >> 8)) & 0xff;
  for (const length of [1, 300, one.maxValueBytes]) {
    const value = new Uint8Array(length + 16).subarray(8, 8 + length);
    value.set(value.map((_, at) => byteAt(at)));
    const version = await one.put('k', value);
    const row = await two.get('k');
    expect(row !== undefined, 'the second driver does not find a row that the first has written');
    expect(
      row.value.length === length,
      `${length} bytes in a view of a larger buffer came back as ${row.value.length} bytes`,
    );
    const isIntact = (bytes: Uint8Array): boolean => bytes.every((it, at) => it === byteAt(at));
    expect(isIntact(row.value), `a value of ${length} bytes came back with other bytes`);
    expect(isIntact(value), 'set has changed its value');
    expect(row.version === version, 'get has another version than set resolved with');
  }
}

/** Decodes JSON's escapes at run time, so that a bundle of this file needs no charset. */
function unescaped(...texts: string[]): string[] {
  return texts.map((text) => JSON.parse(`"${text}"`) as string);
}

async function checkKeys(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  // Random text, which a storage cannot compress to fit an index.
  const long = Array.from({ length: 29 }, () => crypto.randomUUID())
    .join('')
    .slice(0, 1023);
  const keys = [
    ...['', 'a', 'A', 'a ', 'a\0', 'a\0b'],
    ...unescaped('\\u00E9', 'e\\u0301', '\\uFEFFa', '\\uFFFF', '\\uFFFD', '\\uD83D\\uDE00'),
    ...['%', '\\', "'", '1', '01', '__proto__', `${long}1`, `${long}2`],
  ];
  while (keys.length < 99) {
    keys.push(`k${keys.length}`);
  }
  for (const [at, key] of keys.entries()) {
    await one.put(key, `v${at}`);
  }
  const rows = (await two.getMany([...keys, 'none'].reverse())).reverse();
  expect(rows.at(-1) === undefined, 'get has a row for a key that was never written');
  for (const [at, key] of keys.entries()) {
    const shown = JSON.stringify(key.slice(0, 20));
    expect(textOf(rows[at]) === `v${at}`, `get has a wrong row, or none, for the key ${shown}`);
  }
}

async function checkConditions(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  const first = await one.set('k', 'first', { ifAbsent: true });
  expect(first !== undefined, 'ifAbsent did not write a key without a row');
  const added = await two.set('k', 'added', { ifAbsent: true });
  expect(added === undefined, 'ifAbsent wrote a key that has a row');
  const second = await two.set('k', 'second', { ifVersion: first });
  expect(second !== undefined, "ifVersion did not write with the row's version");
  const replaced = await one.set('k', 'replaced', { ifVersion: first });
  expect(replaced === undefined, 'ifVersion wrote with an outdated version');
  expect((await one.text('k')) === 'second', 'a set that resolved with undefined changed the row');
  expect(await one.delete('k'), 'delete resolved with false for a key that has a row');
  expect(!(await two.delete('k')), 'delete resolved with true for a key without a row');
  const revived = await one.set('k', 'revived', { ifVersion: second });
  const isAbsent = revived === undefined && (await two.get('k')) === undefined;
  expect(isAbsent, 'ifVersion wrote a key without a row');
}

async function checkVersions(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  const versions = new Set<string>();
  const note = (version: string): void => {
    expect(!versions.has(version), 'a key got the same version twice');
    versions.add(version);
  };
  for (let round = 0; round < 10; round++) {
    note(await one.put('k', 'same'));
    // Writes that are close in time, with equal values.
    for (const version of await times(5, (at) => (at % 2 === 0 ? two : one).put('k', 'same'))) {
      note(version);
    }
    await (round % 2 === 0 ? one.delete('k') : one.clear());
  }
}

async function checkRaces(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  const race = async (key: string, name: string, how: Partial<DriverWrite>): Promise<string> => {
    const versions = await times(8, (at) => (at % 2 === 0 ? one : two).set(key, `v${at}`, how));
    const winners = versions.filter((version) => version !== undefined);
    expect(winners.length === 1, `${winners.length} of 8 writes with the same ${name} succeeded`);
    return winners[0]!;
  };
  for (let round = 0; round < 20; round++) {
    const ifVersion = await race(`k${round}`, 'ifAbsent', { ifAbsent: true });
    await race(`k${round}`, 'ifVersion', { ifVersion });
  }
}

async function checkFreshReads(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  for (let at = 0; at < 50; at++) {
    await one.put('k', `v${at}`);
    expect((await two.text('k')) === `v${at}`, "get missed the other driver's set");
    await one.delete('k');
    expect((await two.get('k')) === undefined, "get missed the other driver's delete");
  }
}

async function checkTtls(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  for (const ttl of [HOUR_MS + 1500, 9000 * HOUR_MS, Infinity]) {
    const began = performance.now();
    await one.put('k', 'v', ttl);
    const left = (await two.get('k'))?.ttl ?? 0;
    const least = ttl - (performance.now() - began) - TTL_ERROR_MS;
    expect(left >= least && left <= ttl + TTL_ERROR_MS, `a ttl of ${ttl} came back as ${left}`);
  }
  await one.put('k', 'v', Number.MAX_SAFE_INTEGER);
  expect((await two.get('k')) !== undefined, 'a row with the longest ttl is absent');
  const [ifVersion] = await times(4, (at) => one.put(`k${at}`, 'v', 50));
  await pause(200);
  expect((await two.get('k3')) === undefined, 'get found an expired row');
  expect(!(await two.delete('k2')), 'delete resolved with true for an expired row');
  const replaced = await two.set('k0', 'w', { ifVersion });
  expect(replaced === undefined, 'ifVersion matched an expired row');
  const added = await two.set('k1', 'w', { ifAbsent: true });
  expect(added !== undefined, 'an expired row kept ifAbsent from writing');
}

async function checkRemovals(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  for (let round = 0; round < 20; round++) {
    const method = round % 2 === 0 ? 'delete' : 'clear';
    let ifVersion: string | undefined = await one.put('k', 'v');
    let isRemoved = false;
    const replace = async (): Promise<void> => {
      // With a limit, since a driver that answers without I/O would keep timers from running.
      for (let at = 0; at < 100 && ifVersion !== undefined && !isRemoved; at++) {
        ifVersion = await one.set('k', `v${at}`, { ifVersion });
      }
    };
    const remove = async (): Promise<void> => {
      await (method === 'delete' ? two.delete('k') : two.clear());
      isRemoved = true;
    };
    await Promise.all([replace(), remove()]);
    expect((await two.get('k')) === undefined, `the key still has a row after ${method}`);
  }
}

async function checkDeadlines(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  const ifVersion = await one.put('held', 'in time');
  const writes = [
    { key: 'held', how: {} },
    { key: 'held', how: { ifVersion } },
    { key: 'absent', how: {} },
    { key: 'absent', how: { ifAbsent: true } },
  ];
  const unlessUnwritten = (error: unknown): undefined => {
    expect((Object(error) as DriverError).written === false, `set rejected: ${String(error)}`);
    return undefined;
  };
  for (const { key, how } of writes) {
    // Beyond the second that the contract allows.
    const deadline = Date.now() - 1100;
    const version = await one.set(key, 'late', { ...how, deadline }).catch(unlessUnwritten);
    expect((await two.text(key)) !== 'late', 'a set whose deadline had passed wrote its row');
    expect(version === undefined, 'a set whose deadline had passed resolved with a version');
  }
}

async function checkPrefixes(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  const prefixes = ['', 'a', 'a\0', '%', '\\', '[a]', '*', '(', "'"];
  prefixes.push(...unescaped('\\u00E9', '\\uFEFF', '\\uFFFF'));
  const suffixes = ['', 'k', ...unescaped('\\uFFFFk', '\\uDBFF\\uDFFFk')];
  const keys = prefixes.flatMap((prefix) => suffixes.map((suffix) => prefix + suffix));
  for (const key of keys) {
    await one.put(key, 'v');
  }
  for (const prefix of prefixes) {
    const listed = await two.listFrom(prefix, await two.page(prefix));
    const missing = keys.find((key) => key.startsWith(prefix) && !listed.has(key));
    expect(
      missing === undefined,
      `listKeys lacks the key ${JSON.stringify(missing)} for the prefix ${JSON.stringify(prefix)}`,
    );
  }
}

async function checkPages(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  const keys = Array.from({ length: LISTED_KEYS }, (_, at) => `page:${at}`);
  for (let start = 0; start < keys.length; start += 10) {
    await Promise.all(keys.slice(start, start + 10).map((key) => one.put(key, 'v')));
  }
  const first = await two.page('page:');
  // Applications delete what they have listed, after which a cursor that counts rows skips some.
  for (const key of first.keys.slice(-3)) {
    await one.delete(key);
  }
  const listed = await two.listFrom('page:', first);
  const missing = keys.filter((key) => !listed.has(key)).length;
  expect(
    missing === 0,
    `listKeys lacks ${missing} of ${keys.length} keys, after keys of its first page were deleted`,
  );
}

async function checkFailures(one: CheckedDriver, two: CheckedDriver): Promise<void> {
  await one.put('k', 'v');
  await one.disconnect();
  one.callMs = DISCONNECTED_MS;
  const calls = {
    get: one.get('k'),
    set: one.set('new', 'v'),
    delete: one.delete('k'),
    clear: one.clear(),
    ...(one.canList && { listKeys: one.page('') }),
  };
  const outcomes = await Promise.allSettled(Object.values(calls));
  const resolved = Object.keys(calls).filter((_, at) => outcomes[at]!.status === 'fulfilled');
  expect(resolved.length === 0, `${resolved.join(', ')} resolved after disconnect`);
  // The storage itself may be gone.
  two.callMs = DISCONNECTED_MS;
  await two.clear().catch(() => undefined);
}

/** The checks that need only the two drivers. */
export const CHECKS: readonly Check[] = [
  { name: 'bytes come back as they were, up to the limit', run: checkBytes },
  { name: 'keys are compared exactly, and a batch keeps its order', run: checkKeys },
  { name: 'a write whose condition is not met changes nothing', run: checkConditions },
  { name: 'no version comes back, even after a removal', rule: 3, run: checkVersions },
  { name: 'only one of several concurrent writes meets a condition', run: checkRaces },
  { name: 'a read sees what another client has just done', rule: 1, run: checkFreshReads },
  { name: 'a row reports its TTL, and is then absent for every method', rule: 2, run: checkTtls },
  { name: 'a removal wins against a row that is replaced meanwhile', rule: 3, run: checkRemovals },
  { name: 'a write never takes effect after its deadline', rule: 5, run: checkDeadlines },
];

/** The check of a driver that has `listKeys`. */
export const LISTING_CHECK: Check = {
  name: 'a listing has every key with its prefix',
  async run(one, two) {
    await checkPrefixes(one, two);
    await checkPages(one, two);
  },
};

/** The check that needs `disconnect`, and so comes last. */
export const FAILURE_CHECK: Check = {
  name: 'a failure is never a miss',
  rule: 4,
  run: checkFailures,
};
