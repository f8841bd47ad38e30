/** `tidecache/metrics`: cache statistics for Prometheus, OpenTelemetry and diagnostics channels. */
import assert from 'node:assert/strict';
import diagnostics from 'node:diagnostics_channel';

import { TTLCache } from 'tidecache';
import { instrument, metricsText, publish } from 'tidecache/metrics';
import type { Channels, Measured, OpenTelemetry } from 'tidecache/metrics';

const cache = new TTLCache<number>({ name: 'users' });
const measured: Measured = cache;
await cache.set('a', 1);
await cache.get('a');
await cache.get('b');
assert.equal(typeof measured.getStats(), 'object');

const text = metricsText(measured, new TTLCache({ name: 'pages' }));
assert.match(text, /^tidecache_hits_total\{cache="users",namespace=""\} 1$/m);
assert.match(text, /^tidecache_hits_total\{cache="pages",namespace=""\} 0$/m);

// A mock of `@opentelemetry/api` that records the created instruments and reads their values
type Read = (result: { observe(value: number, attributes?: object): void }) => void;
const observed = new Map<string, number>();
const reads: (() => void)[] = [];
const counter = (name: string) => ({
  addCallback: (read: Read) => reads.push(() => read({ observe: (n) => observed.set(name, n) })),
  removeCallback: () => reads.splice(0),
});
const api: OpenTelemetry = {
  metrics: {
    getMeter: () => ({
      createObservableCounter: counter,
      createObservableGauge: counter,
      createObservableUpDownCounter: counter,
    }),
  },
};
const stop = instrument(cache, api);
for (const read of reads) {
  read();
}
assert.deepEqual([observed.get('tidecache.hits'), observed.get('tidecache.misses')], [1, 1]);
stop();

// Diagnostics channels: a mock, and Node's own
const heard: string[] = [];
const channels: Channels = {
  channel: (name) => ({ hasSubscribers: true, publish: () => heard.push(name) }),
};
const end = publish(cache, channels);
await cache.get('a');
await cache.get('b');
end();
await cache.get('a');
assert.deepEqual(heard, ['tidecache:hit', 'tidecache:miss']);
const inNode: unknown[] = [];
diagnostics.subscribe('tidecache:hit', (message) => inNode.push(message));
const off = measured.on('hit', () => inNode.push('told'));
const endInNode = publish(cache);
await cache.get('a');
endInNode();
off();
assert.equal(inNode.length, 2);
