/** The client's WebAssembly module traps on an unknown enum value instead of guessing. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';

import * as client from '../../../../target/wasm/client/client.js';

const wasm = readFileSync(new URL('../../../../target/wasm/client/client.wasm', import.meta.url));
client.initSync({ module: new WebAssembly.Module(wasm) });

const UNKNOWN = 99;
const NOTHING = new Uint8Array(0);

/** Returns the client of one node with the id `a`. */
function open(readRepair = 0) {
  const [random, quorum, node] = [
    [1, 2, 3, 4],
    [1, 1, 1],
    [1, 1, 0],
  ];
  const numbers = [...random, 1, ...quorum, readRepair, 0, 0, 1_000, 60_000, ...node];
  return client.ClientCore.open(Float64Array.from(numbers), new TextEncoder().encode('a'));
}

test('an unknown request, event or read repair traps', () => {
  const ask = (kind) => open().ask(0, 0, kind, 1, 1_000, 0, 0, Uint8Array.of(1), NOTHING);
  const tell = (kind) => open().tell(0, 0, kind, 0, 0, 0, NOTHING);
  for (const call of [open, ask, tell]) {
    assert.ok(call(0));
    assert.throws(() => call(UNKNOWN), WebAssembly.RuntimeError);
  }
});
