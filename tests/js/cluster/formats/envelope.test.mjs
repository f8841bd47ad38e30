/** The envelope of entries with windows or tags. The Rust client reads the same example bytes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';

import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { loadSources } from '../../../lib/source.mjs';

const { envelope, settings } = await loadSources({
  envelope: 'cluster/client/formats/envelope.ts',
  settings: 'cluster/client/settings.ts',
});
const { valid, damaged, digests } = JSON.parse(
  readFileSync(new URL('../../../golden/envelopes.json', import.meta.url)),
);

const END = 1e12;
const bytesOf = (hex) => new Uint8Array(Buffer.from(hex, 'hex'));
const read = (value) =>
  envelope.unwrap('k', { value, flags: 64, expiresAtMs: END, createdAtMs: 0 }, { now: () => END });
const unreadable = { name: 'CacheSerializationError', code: 'ERR_CACHE_SERIALIZATION', key: 'k' };

test('each golden envelope is written and read with the expected bytes', () => {
  for (const example of valid) {
    const [ttl, whileRevalidate, ifError, tail] = ['ttl', 'whileRevalidate', 'ifError', 'tail'].map(
      (name) => Number(example[name]),
    );
    const tokens = new Map(example.tags.map(([name, hex]) => [name, BigInt(`0x${hex}`)]));
    const value = { bytes: bytesOf(example.value), flags: example.flags };
    const written = envelope.wrap(value, { ttl, whileRevalidate, ifError, tail }, tokens);
    assert.deepEqual(written, { bytes: bytesOf(example.bytes), flags: 64 }, example.name);
    const held = read(written.bytes);
    const expected = { value, tokens, whileRevalidate, ifError, tail, fresh: END - tail };
    assert.deepEqual(held, { ...held, ...expected }, example.name);
  }
});

test('a damaged or newer envelope is a serialization error with a remedy', () => {
  for (const { name, bytes } of damaged) {
    assert.throws(() => read(bytesOf(bytes)), unreadable, name);
  }
  const newer = bytesOf(valid[0].bytes).with(1, 2);
  assert.throws(() => read(newer), { ...unreadable, message: /version 2.*update tidecache/ });
});

test('random damage is read within the limits, or refused', () =>
  forSeeds(longer(3, 200), (random) => {
    for (let round = 0; round < amount(1000, 5000); round++) {
      const whole = bytesOf(random.pick(valid).bytes);
      const bytes = whole.subarray(0, random.happens(0.3) ? random.below(whole.length) : undefined);
      for (let left = random.below(4); left > 0; left--)
        bytes[random.below(Math.min(80, bytes.length))] = random.below(256);
      let held;
      try {
        held = read(bytes);
      } catch (error) {
        assert.equal(error.code, unreadable.code);
        continue;
      }
      assert.ok(held.fresh <= END && held.whileRevalidate >= 0 && held.ifError >= 0);
      assert.ok(
        envelope.envelopeBytes(held.tokens.keys()) + held.value.bytes.length <= bytes.length,
      );
    }
  }));

test('the lease key of a refresh has the golden hash', () => {
  for (const [key, hash] of digests) {
    assert.equal(settings.refreshKey('', 'l', settings.encodedKey(key)).key, `l${hash}`);
  }
});
