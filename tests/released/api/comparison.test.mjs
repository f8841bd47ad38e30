/**
 * Tests the API comparison itself: it detects every kind of breaking change, and allows additions.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import { FIRST, packageOf, releasedProject } from '../../lib/releases/packages.mjs';
import { compare } from './lib/declarations.mjs';
import { asAddition, asBreak } from './lib/findings.mjs';

const released = packageOf(releasedProject(FIRST));
const declarationsOf = (entry) => readFileSync(path.join(released, `${entry}.d.ts`), 'utf8');

/** Breaking edits as [entry, old text, new text], each followed by the expected message. */
const BREAKS = [
  ['index', 'touch(key: Key, ttl?: Duration): Promise<boolean>;', ''],
  'TTLCache.touch(key, ttl) is gone: a program that calls it no longer works',
  ['index', '    jitter?: number;', ''],
  'option `jitter` of new TTLCache() is gone: a program that gives it no longer works',
  ['index', 'cleanupInterval?: Duration | false', 'cleanupInterval?: Duration'],
  'option `cleanupInterval` of new TTLCache() takes no false any more: a program that gives one no',
  ['index', 'value: V, reason: RemovalReason): void', 'value: V, reason: number): void'],
  'argument `reason` of option `onEvicted` of new TTLCache() can be number now: a program that',
  ['index', 'take(key: Key)', 'take(key: Key, force: boolean)'],
  'parameter `force` of TTLCache.take() must be given now: a program that leaves it out no longer',
  ['index', 'getOrThrow(key: Key): Promise<V>', 'getOrThrow(key: Key): Promise<V | null>'],
  'the result of TTLCache.getOrThrow() can be null now: a program that counts on V no longer works',
  ['index', 'readonly coalesced: number;', ''],
  '`coalesced` of the result of TTLCache.getStats() is gone: a program that reads it finds nothing',
  ['index', 'allowStale?: boolean;', ''],
  'option `allowStale` of TTLCache.getEntry() is gone: a program that gives it no longer works',
  ['index', '(text: string): number', '(text: `${number}s`): number'],
  'parameter `text` of duration() takes no string any more: a program that gives one no longer works',
  ['index', " | 'ERR_CACHE_CLOSED'", ''],
  'type CacheErrorCode takes no "ERR_CACHE_CLOSED" any more: a program that gives one no longer',
  ['index', ' TTLFIFOCache,', ''],
  'class TTLFIFOCache is gone: a program that uses it no longer works',
  ['index', 'protected preSet(key: Key, value: V): V | void | Promise<V | void>;', ''],
  'TTLCache.preSet(key, value) is gone: a subclass that overrides it is not asked any more',
  ['lru', '    allowStale: boolean;', '    readonly allowStale: boolean;'],
  'LRUCache.allowStale can no longer be assigned: a program that does so no longer works',
  ['lru', 'peek(key: K, { allowStale }?: PeekOptions)', 'peek(key: K)'],
  'is gone: a program that gives it no longer works',
  ['http', 'route(match: RouteMatch,', 'route(match: string,'],
  'parameter `match` of route() takes no RegExp or (call: RouteCall) => unknown any more: a program',
  ['http', 'ignoreVary?: boolean;', ''],
  'option `ignoreVary` of option `matchOptions` of new CacheFirst() is gone: a program that gives it',
];

/** Edits that change how the declarations are written, but not the API. */
const REWRITTEN = [
  ['index', 'interface CacheStats {', 'type CacheStats = Counts;\ninterface Counts {'],
  ['index', 'extends CacheBase<V> implements Operations<V>', 'extends Base<V>'],
  ['index', 'declare abstract class CacheBase<V>', 'declare abstract class Base<V>'],
  [
    'index',
    'take(key: Key): Promise<V | undefined>;',
    'take: (id: string) => Promise<V | undefined>;',
  ],
  ['index', 'touch?: boolean;', 'touch?: true | false;'],
  [
    'index',
    'declare function duration(text: string): number',
    'declare const duration: (text: string) => number',
  ],
  [
    'lru',
    'interface PeekOptions {',
    'interface PeekOptions extends Pick<GetOptions, "allowStale"> {',
  ],
  ['lru', '    /** Gives a stale value, once. */\n', ''],
  // Adds an overload between two overloads that have different parameters.
  [
    'index',
    'get(key: Key): Promise<V | undefined>;',
    '$&\n    get<T extends V>(key: Key): Promise<T | undefined>;',
  ],
];

/** Compatible additions, each followed by the line that should report it. */
const ADDITIONS = [
  ['index', 'touch(key: Key, ttl?: Duration)', 'touch(key: Key, ttl?: Duration | Date)'],
  'parameter `ttl` of TTLCache.touch() also takes Date',
  ['index', 'take(key: Key)', 'take(key: Key, why?: string)'],
  'parameter `why` of TTLCache.take(): string | undefined',
  ['index', 'expire(key: Key): Promise<boolean>;', '$&\n    peek(key: Key): V | undefined;'],
  'TTLCache.peek(key): (key: string) => V | undefined',
  ['index', '    jitter?: number;', '$&\n    shards?: number;'],
  'option `shards` of new TTLCache(): number | undefined',
  ['index', 'value: V, reason: RemovalReason)', 'value: V, reason: RemovalReason, at: number)'],
  'argument `at` of option `onEvicted` of new TTLCache(): number',
  ['index', 'readonly coalesced: number;', '$&\n    readonly sweeps: number;'],
  '`sweeps` of the result of TTLCache.getStats(): number',
  ['index', " | 'ERR_CACHE_CLOSED'", "$& | 'ERR_CACHE_NEW'"],
  'type CacheErrorCode also takes "ERR_CACHE_NEW"',
  ['index', 'getOrThrow(key: Key): Promise<V>', 'getOrThrow(key: Key): Promise<V & object>'],
  'the result of TTLCache.getOrThrow() is only Promise<V & object>',
  ['http', 'interface PrecacheEntry {', '$&\n    integrity?: string;'],
  'option `integrity` of HttpCache.precache(): string | undefined',
];

/** Applies all edits. Returns the declarations before and after, and the expected messages. */
function changed(list) {
  const texts = new Map();
  for (const [entry, before, after] of list.filter(Array.isArray)) {
    const text = texts.get(entry) ?? declarationsOf(entry);
    assert.ok(text.includes(before), `${entry} has no ${before}`);
    texts.set(entry, text.replace(before, after));
  }
  const pairs = [...texts].map(([entry, is]) => ({ was: declarationsOf(entry), is }));
  return { pairs, expected: list.filter((item) => typeof item === 'string') };
}

function assertFound(found, expected) {
  for (const sentence of expected) {
    const isThere = found.some((one) => one.includes(sentence));
    assert.ok(isThere, `not found: ${sentence}\nin:\n${found.join('\n')}`);
  }
}

const breaks = changed(BREAKS);
const additions = changed(ADDITIONS);
const rewritten = changed(REWRITTEN);
const swapped = additions.pairs.map(({ was, is }) => ({ was: is, is: was }));
const found = compare([
  ...breaks.pairs,
  ...additions.pairs,
  ...swapped,
  ...rewritten.pairs,
  ...rewritten.pairs.map(({ was, is }) => ({ was: is, is: was })),
]);

test('each kind of breaking change is reported', () => {
  assertFound(found.slice(0, breaks.pairs.length).flat().map(asBreak), breaks.expected);
});

test('an addition to the API is listed, and is not a breaking change', () => {
  const [start, { length }] = [breaks.pairs.length, swapped];
  assert.deepEqual(
    found
      .slice(start, start + length)
      .flat()
      .map(asBreak),
    [],
  );
  const added = found.slice(start + length, start + 2 * length);
  assertFound(added.flat().map(asAddition), additions.expected);
});

test('an equivalent declaration is neither a breaking change nor an addition', () => {
  assert.deepEqual(
    found
      .slice(-2 * rewritten.pairs.length)
      .flat()
      .map(asBreak),
    [],
  );
});
