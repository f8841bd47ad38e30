/** A stack overflow that the application catches, at each depth inside a call. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { fileURLToPath } from 'node:url';

import '../../lib/untracked.mjs';
import { MODULES, sweep, sweepCaches, sweepModule } from '../../lib/caches/overflows.mjs';
import { load, packageFile } from '../../lib/package.mjs';
import { amount } from '../../lib/random.mjs';

const { TTLCache } = await load();
const { CachePolicy } = await load('tidecache/http');

/** The step between tested stack depths, in words. The smallest WebAssembly frame has four. */
const stride = amount(4, 2);
Error.stackTraceLimit = 0;

for (const name of MODULES) {
  test(`an export of ${name}.wasm that overflows the stack has written nothing`, () => {
    const module = new WebAssembly.Module(readFileSync(packageFile(`${name}.wasm`)));
    assert.deepEqual(sweepModule(name, module, { stride, rounds: amount(0, 5_000) }), []);
  });
}

test('TTLCache: after a stack overflow in a call, its values, size and tags are right', () => {
  assert.deepEqual(sweepCaches(TTLCache, { stride }), []);
});

test('CachePolicy: after a stack overflow in a call, it still answers', () => {
  const policy = new CachePolicy({ headers: {} }, { headers: { 'cache-control': 'max-age=60' } });
  const work = () => policy.storable();
  const audit = () => (work() ? undefined : 'it is not storable');
  assert.deepEqual(
    sweep(() => ({ work, audit }), stride),
    [],
  );
});

test('DistributedCache: after a stack overflow in a read, the process lives, and reads work', () => {
  const child = fileURLToPath(new URL('../children/overflowing-client.mjs', import.meta.url));
  // Node prints a message for each rejection that it has no room to track.
  const printed = execFileSync(process.execPath, [child], { encoding: 'utf8', stdio: 'pipe' });
  assert.deepEqual(JSON.parse(printed), { hasOverflowed: true, hasAnswered: true, later: 'value' });
});
