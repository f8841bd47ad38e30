/** The table of how a request waits for others. waiting.test.mjs has the same rules end to end. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { loadSource } from '../../lib/source.mjs';

// The decision needs no WebAssembly, which a bundle of the sources lacks.
const withoutModule = {
  name: 'without-module',
  setup({ onLoad }) {
    onLoad({ filter: /rules[\\/]rules\.ts$/ }, () => ({
      contents: 'export const HAS_STANDARD = true;',
    }));
  },
};
const { waitOf } = await loadSource('http/flow/waiting.ts', [], { plugins: [withoutModule] });

/** Each row has the facts that hold, and the results for `HttpSemantics` and a named strategy. */
const TABLE = [
  ['isGet', 'queue', 'queue'],
  ['isGet isTurnTaken', 'queue', 'queue'],
  ['isGet isTurnTaken isWriting', 'queue', 'queue'],
  ['isGet isWriting', 'write', 'write'],

  ['isGet wasStale', 'none', 'queue'],
  ['isGet wasStale isWriting', 'none', 'write'],
  ['isGet wasStale revalidates', 'none', 'queue'],
  ['isGet wasStale acceptsStale', 'queue', 'queue'],
  ['isGet wasStale hasTimeout', 'queue', 'queue'],

  ['isGet revalidates', 'lead', 'queue'],
  ['isGet revalidates wasUnstorable', 'lead', 'none'],
  ['isGet revalidates isTurnTaken', 'none', 'queue'],
  ['isGet revalidates hasRange', 'none', 'part'],
  ['isGet revalidates hasTimeout', 'queue', 'queue'],
  ['revalidates isWriting', 'none', 'write'],

  ['isGet wasUnstorable isTurnTaken', 'none', 'none'],
  ['isGet wasUnstorable hasTimeout', 'none', 'none'],
  ['isGet wasUnstorable hasRange', 'none', 'none'],
  ['wasUnstorable isWriting', 'none', 'none'],

  ['isTurnTaken', 'none', 'none'],
  ['isTurnTaken isWriting', 'write', 'write'],
  ['hasRange isTurnTaken', 'none', 'none'],
  ['isGet hasRange', 'part', 'part'],
  ['isGet hasRange isWriting', 'part', 'part'],
];

for (const [facts, ...expected] of TABLE) {
  test(`waitOf: ${facts} gives ${expected.join(' and ')}`, () => {
    const situation = Object.fromEntries(facts.split(' ').map((name) => [name, true]));
    const waits = [true, false].map((isSemantic) => waitOf({ ...situation, isSemantic }));
    assert.deepEqual(waits, expected);
  });
}
