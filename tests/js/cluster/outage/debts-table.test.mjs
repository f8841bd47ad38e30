/** The table of pending deletes alone, at sizes that would be slow through a cache. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import '../../../lib/untracked.mjs';
import { heapBytes } from '../../../lib/garbage.mjs';
import { atScale } from '../../../lib/random.mjs';
import { loadSource } from '../../../lib/source.mjs';
import { deferred } from '../../../lib/tools.mjs';

const { Debts, DEBTS_MAX, debtName } = await loadSource('cluster/client/outage/debts.ts');

const range = (length) => Array.from({ length }, (_, at) => `k${at}`);

/** Returns a table whose retries succeed, and the names that it has sent. */
function open(onSend = () => {}) {
  const [debts, sent] = [new Debts(true, () => {}), []];
  debts.send = async (name) => onSend(sent.push(name));
  return { debts, sent };
}

test('payAll sends explicit deletes first, even those that are added meanwhile', async () => {
  const { debts, sent } = open((count) => count === 100 && debts.add({ names: ['klate'] }));
  debts.add({ names: range(1000), isOfWrite: true });
  debts.add({ names: ['k999', 'ttag'] });
  debts.add({ names: ['k999'], isOfWrite: true });
  await debts.payAll();
  assert.deepEqual([sent[0], sent[1], sent[100]], ['k999', 'ttag', 'klate']);
  assert.deepEqual([sent.length, debts.size], [1002, 0]);
});

atScale(test)(
  'add turns the keys of the fullest namespace into its clear at the limit',
  async () => {
    const { debts, sent } = open();
    debts.add({ names: range(DEBTS_MAX - 2), namespace: 'na', isOfWrite: true });
    debts.add({ names: ['kb1', 'kb2'], namespace: 'nb' });
    assert.equal(debts.size, 200_000);
    debts.add({ names: ['kb3'], namespace: 'nb' });
    debts.add({ names: ['ka'], namespace: 'na' });
    await debts.payAll();
    assert.deepEqual(sent.sort(), ['kb1', 'kb2', 'kb3', 'na']);
  },
);

test("add of a namespace's clear visits only that namespace's pending deletes", async (t) => {
  const { debts, sent } = open();
  debts.add({ names: range(1000), namespace: 'nother' });
  debts.add({ names: ['kkept'], namespace: 'n' });
  for (const name of range(20).map((key) => `${key}n`)) {
    debts.add({ names: [name], namespace: 'n' });
    await debts.payFor(name.slice(1), []);
  }
  debts.add({ names: ['k0n', 'klast'], namespace: 'n', isOfWrite: true });
  const walks = ['forEach', 'keys', 'entries'].map((name) => t.mock.method(Map.prototype, name));
  debts.add({ names: ['n'], namespace: 'n' });
  const walked = walks.flatMap(({ mock }) => mock.calls);
  t.mock.restoreAll();
  assert.deepEqual([walked.length, debts.size, sent.length], [0, 1001, 20]);
});

test('add of a name that is being sent keeps its place and sends it again', async () => {
  const { debts, sent } = open();
  debts.add({ names: ['ka', 'kb'] });
  const paying = debts.payFor('a', []);
  debts.add({ names: ['ka'] });
  await paying;
  await debts.payAll();
  assert.deepEqual(sent, ['ka', 'ka', 'kb']);
});

test('a delete that is sent anew counts, although its earlier attempt fails first', async () => {
  const attempts = [deferred(), deferred()];
  const { debts, sent } = open((count) => attempts[count - 1].promise);
  debts.add({ names: ['ka'] });
  const [first, second] = [debts.payAll(), debts.payAll(true)];
  attempts[0].reject(new Error('down'));
  await first;
  attempts[1].resolve();
  await second;
  assert.deepEqual([sent, debts.size], [['ka', 'ka'], 0]);
});

atScale(test)('add keeps 200,000 keys of 64 characters in less than 50 MB', async () => {
  const [{ debts }, before] = [open(), heapBytes()];
  for (let id = 0; id < DEBTS_MAX; id++) {
    const name = debtName(`\uFFFFtidecache:k["products"]${String(id).padStart(56, '0')}`);
    assert.ok(debts.add({ names: [name], namespace: 'n["products"]', isOfWrite: true }));
  }
  const bytes = heapBytes() - before;
  assert.ok(bytes < 50e6 && debts.size === DEBTS_MAX, `${bytes} bytes`);
});
