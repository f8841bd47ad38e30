/** `tidecache/channel`: caches that notify each other of changes. */
import assert from 'node:assert/strict';

import { TTLCache } from 'tidecache';
import { broadcast, CacheError, joinBy } from 'tidecache/channel';
import type { Attachable, CacheChannel, ChannelOptions, Duration } from 'tidecache/channel';

/** Returns once `test` holds; messages take a few turns of the event loop. */
async function until(test: () => Promise<boolean>): Promise<void> {
  while (!(await test())) {
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

// With `BroadcastChannel`
const channel: Attachable = broadcast(`users ${process.pid} ${import.meta.url}`);
const first = new TTLCache<number>({ channel });
const name = `users ${process.pid} ${import.meta.url}`;
const second = new TTLCache<number>({ channel: broadcast(name, { warm: false }) });
await second.set('a', 1);
await first.set('a', 2);
await until(async () => !(await second.has('a')));
assert.equal(await first.get('a'), 2);

// With a custom channel, and warming from the other caches' entries
const listeners = new Set<(message: Uint8Array) => void>();
const wire = (): CacheChannel => {
  let own: ((message: Uint8Array) => void) | undefined;
  return {
    post(message) {
      const others = [...listeners].filter((listener) => listener !== own);
      setImmediate(() => others.forEach((listener) => listener(message)));
    },
    onMessage(listener) {
      own = listener;
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
};
const warmTimeout: Duration = '1h';
const options: ChannelOptions = { warm: true, warmTimeout };
const third = new TTLCache<number>({ channel: joinBy(wire()) });
await third.set('a', 3);
const fourth = new TTLCache<number>({ channel: joinBy(wire(), options) });
assert.equal(await fourth.get('a'), 3);
await third.delete('a');
await until(async () => !(await fourth.has('a')));

assert.throws(() => joinBy({} as CacheChannel), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
assert.ok(new CacheError('ERR_CACHE_CLOSED', 'closed') instanceof Error);
for (const cache of [first, second, third, fourth]) {
  await cache.close();
}
