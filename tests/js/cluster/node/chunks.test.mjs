/** A body that arrives in tiny chunks takes about as much memory as its bytes. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { untilCollected } from '../../../lib/garbage.mjs';
import { loadSource } from '../../../lib/source.mjs';

const { joinChunks } = await loadSource('cluster/links/wire.ts');

test('joinChunks keeps the bytes of many tiny chunks, but not the chunks', async () => {
  const bytes = Uint8Array.from({ length: 1000 }, (_, at) => at % 251);
  const references = [];
  const next = async () => {
    const at = references.length;
    if (at === bytes.length) {
      await untilCollected('the earlier chunks', references.slice(0, 700));
      return undefined;
    }
    const chunk = bytes.slice(at, at + 1);
    references.push(new WeakRef(chunk));
    return chunk;
  };
  assert.deepEqual(await joinChunks(next, bytes.length), bytes);
});
