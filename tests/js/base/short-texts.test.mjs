/** Compares the UTF-8 encoder for short strings with `TextEncoder`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { forSeeds } from '../../lib/random.mjs';
import { loadSources } from '../../lib/source.mjs';

const { io, keys } = await loadSources({
  io: 'base/bytes-io.ts',
  keys: 'cluster/engines/redis/keys.ts',
});

/** The first and last character of each length in UTF-8, and both halves of a surrogate pair. */
const CHARACTERS = [...'\0\x7f\x80\u07ff\u0800\uffff\u{10000}\u{10ffff}', '\ud83c', '\udf75'];
const encode = (text) => [...new TextEncoder().encode(text)];

function textOf(random) {
  const character = () => random.pick(random.happens(0.85) ? [...'ab:{}'] : CHARACTERS);
  return Array.from({ length: random.below(12) }, character).join('');
}

test('utf8Length and writeUtf8 agree with TextEncoder, and write nothing else', async () => {
  await forSeeds(1000, (random) => {
    const [text, start] = [textOf(random), random.below(4)];
    const expected = encode(text);
    const bytes = new Uint8Array(start + expected.length + 1).fill(255);
    assert.equal(io.utf8Length(text), expected.length);
    assert.equal(io.writeUtf8(text, bytes, start), start + expected.length);
    assert.deepEqual([...bytes], [...Array(start).fill(255), ...expected, 255]);
  });
});

test('the names of leases and guards on Redis have the bytes of their plain forms', async () => {
  await forSeeds(1000, (random) => {
    const [prefix, key] = [textOf(random), textOf(random)];
    const lease = keys.reservedName(prefix, `lease:${key}`);
    assert.deepEqual([...keys.leaseNames(prefix)(key)], [...lease]);
    const guardOf = keys.guardNames(prefix);
    assert.deepEqual([...guardOf(key)], [...guardOf(''), ...encode(key)]);
  });
});
