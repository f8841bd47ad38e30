/** `checkDriver` accepts a correct driver, and names the rule that each usual mistake breaks. */
import assert from 'node:assert/strict';
import { describe, mock, test } from 'node:test';

import '../../../lib/untracked.mjs';
import { checkDriver } from '../../../../pkg/engine.js';
import { virtualTest } from '../../../lib/time/virtual-time.mjs';
import { MemoryDriver, MISTAKES } from '../../lib/memory-driver.mjs';

const warn = mock.method(console, 'warn', () => {});
const disconnect = (driver) => (driver.isCut = true);

virtualTest('checkDriver warns first, leaves no row, and closes both drivers', async () => {
  const rows = new Map();
  const drivers = [];
  const open = async () => {
    assert.match(warn.mock.calls[0].arguments[0], /checkDriver clears the storage/);
    drivers.push(new MemoryDriver(rows));
    return drivers.at(-1);
  };
  const { passed, skipped } = await checkDriver(open, { disconnect });
  assert.deepEqual([passed.length, skipped, rows.size], [10, [], 0]);
  assert.deepEqual(
    drivers.map(({ closes }) => closes),
    [1, 1],
  );
});

virtualTest('checkDriver says which check it skips without disconnect', async () => {
  const rows = new Map();
  const { passed, skipped } = await checkDriver(() => new MemoryDriver(rows));
  assert.deepEqual([passed.length, skipped, rows.size], [9, ['a failure is never a miss'], 0]);
});

describe('checkDriver rejects with the broken rule', () => {
  for (const [mistake, message] of Object.entries(MISTAKES)) {
    virtualTest(mistake, async () => {
      const rows = new Map();
      const checking = checkDriver(() => new MemoryDriver(rows, mistake), { disconnect });
      await assert.rejects(checking, { code: 'ERR_CACHE_DRIVER', message });
    });
  }

  virtualTest('checkDriver rejects if its two drivers share no storage', async () => {
    const message = /the second driver does not find a row/;
    await assert.rejects(
      checkDriver(() => new MemoryDriver()),
      { code: 'ERR_CACHE_DRIVER', message },
    );
  });
});

virtualTest('checkDriver rejects if a call or open hangs', async () => {
  const hang = () => new Promise(() => {});
  await assert.rejects(
    checkDriver(() => ({ get: hang, set: hang, delete: hang, clear: hang, close: hang })),
    { code: 'ERR_CACHE_DRIVER', message: /clear has not answered within/ },
  );
  await assert.rejects(checkDriver(hang), { code: 'ERR_CACHE_DRIVER', message: /open has not/ });
});

test('checkDriver rejects wrong arguments before it clears anything', async () => {
  const driver = new MemoryDriver();
  const wrong = (message) => ({ name: 'TypeError', code: 'ERR_CACHE_INVALID_ARGUMENT', message });
  await assert.rejects(checkDriver(driver), wrong(/pass a function that returns a new driver/));
  await assert.rejects(
    checkDriver(() => ({})),
    wrong(/without the method get/),
  );
  await assert.rejects(
    checkDriver(() => driver, { disconect() {} }),
    wrong(/disconect/),
  );
  assert.deepEqual(driver.calls, []);
});
