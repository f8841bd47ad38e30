/** The warning for a `Buffer`, which the default codec returns as a `Uint8Array`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { loadFresh } from '../../../lib/package.mjs';

const { unstorageDriver } = await loadFresh('unstorage.js');

const bytes = Buffer.from('secret');
class Id {}
const ID = {
  Id: { is: (value) => value instanceof Id, encode: () => Buffer.of(1), decode: () => new Id() },
};
const BUFFER = {
  Buffer: { is: Buffer.isBuffer, encode: (one) => new Uint8Array(one), decode: Buffer.from },
};
const driver = {
  get: async (keys) => keys.map(() => undefined),
  set: async () => crypto.randomUUID(),
  delete: async () => false,
  clear: async () => undefined,
};

/** Resolves with the warnings of a new copy of the package. `use` gets a cache factory. */
async function warningsOf(t, use) {
  const { DistributedCache } = await loadFresh('cluster-lite.js');
  const { customEngine } = await loadFresh('engine.js');
  const { mock } = t.mock.method(console, 'warn', () => undefined);
  await use((options) => new DistributedCache({ engine: customEngine(driver), ...options }));
  return mock.calls.map((call) => call.arguments[0]);
}

for (const [name, store] of Object.entries({
  'set warns once of a Buffer': (open) => open().set('k', bytes),
  'getOrSet warns once of a nested Buffer': (open) => open().getOrSet('k', () => [{ bytes }]),
  'set warns once of a Buffer if types lacks it': (open) => open({ types: ID }).set('k', bytes),
  'set warns once of a nested Buffer if types lacks it': (open) =>
    open({ types: ID }).set('k', { bytes }),
  'set warns once of a nested Buffer with compact': (open) =>
    open({ compact: true }).set('k', { bytes }),
  'set warns once of a nested Buffer with compact if types lacks it': (open) =>
    open({ compact: true, types: ID }).set('k', { bytes }),
})) {
  test(name, async (t) => {
    const warnings = await warningsOf(t, (open) => Promise.all([store(open), store(open)]));
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /comes back as a Uint8Array.*option types/);
  });
}

test('a Buffer causes no warning with its type, with a codec, or from an adapter', async (t) => {
  const warnings = await warningsOf(t, async (open) => {
    for (const compact of [false, true]) {
      const driverOf = (types) => unstorageDriver(open({ compact, types, defaultTtl: '1h' }));
      for (const value of [bytes, { bytes }]) {
        await open({ compact, types: BUFFER }).set('k', value);
        await open({ codec: { encode: () => bytes, decode: () => value } }).set('k', value);
        await driverOf().setItemRaw('k', value);
      }
      await driverOf(ID).setItemRaw('k', [bytes, new Id()]);
      await open({ compact, types: ID }).set('k', new Id());
      await open({ compact }).set('k', [new Uint8Array(1)]);
    }
  });
  assert.deepEqual(warnings, []);
});
