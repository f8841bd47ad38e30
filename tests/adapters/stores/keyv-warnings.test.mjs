/** The warnings about Keyvs without a prefix, and about a `clear` whose listing fails. */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import { ListedRows } from '../../lib/cluster/listed-rows.mjs';
import { LONG_TIMEOUT_MS as timeout } from '../../lib/wait.mjs';
import { load, project } from '../lib/apps.mjs';

const { TTLCache } = await load('tidecache');
const { DistributedCache } = await load('tidecache/cluster');
const { customEngine } = await load('tidecache/engine');
const { createCache } = await load('cache-manager');
const { Keyv } = await load('keyv');
const { Keyv: Keyv6 } = await load('keyv6');

const ADAPTER = pathToFileURL(path.join(project, 'node_modules/tidecache/keyv.js'));
let copies = 0;

/**
 * Imports a fresh copy of the adapter, which has not warned yet. Resolves with its `keyvStore`, and
 * an array that collects the warnings.
 */
async function start(t) {
  const warnings = [];
  t.mock.method(console, 'warn', (line) => warnings.push(line));
  const { keyvStore } = await import(`${ADAPTER}?copy=${++copies}`);
  return { keyvStore, warnings };
}

const local = () => new TTLCache({ maxSize: 10 });

function shared(t, driver = new ListedRows().driver()) {
  const cache = new DistributedCache({ engine: customEngine(driver), timeout, defaultTtl: '1h' });
  t.after(() => cache.close());
  return cache;
}

const twice = (one) => [one, one];

/** Set-ups in which two Keyvs share their keys. Each returns the two stores. */
const MIXED = {
  'one TTLCache': (keyvStore) => twice(local()).map((cache) => keyvStore(cache)),
  'one store': (keyvStore) => twice(keyvStore(local())),
  'one DistributedCache': (keyvStore, t) => twice(shared(t)).map((cache) => keyvStore(cache)),
  'one namespace': (keyvStore, t) => twice(shared(t).namespace('a')).map((it) => keyvStore(it)),
  'two clients of one database': (keyvStore, t) =>
    twice(new ListedRows()).map((rows) => keyvStore(shared(t, rows.driver()))),
};
const SEPARATE = {
  'a TTLCache each': (keyvStore) => [keyvStore(local()), keyvStore(local())],
  'a namespace each': (keyvStore, t) =>
    twice(shared(t)).map((cache, at) => keyvStore(cache.namespace(`part${at}`))),
};

/** Resolves with what the second of two Keyvs reads under a key of the first. */
async function readOther(stores, options, Version = Keyv) {
  const [accounts, products] = ['accounts', 'products'].map(
    (namespace, at) => new Version({ store: stores[at], namespace, ...options }),
  );
  await accounts.set('42', 'an account');
  assert.equal(await accounts.get('42'), 'an account');
  return products.get('42');
}

for (const [name, storesOf] of Object.entries(MIXED)) {
  test(`useKeyPrefix: false warns once of two Keyvs on ${name}`, async (t) => {
    const { keyvStore, warnings } = await start(t);
    assert.equal(await readOther(storesOf(keyvStore, t)), undefined);
    assert.equal(await readOther(storesOf(keyvStore, t), {}, Keyv6), undefined);
    assert.deepEqual(warnings, []);
    assert.equal(await readOther(storesOf(keyvStore, t), { useKeyPrefix: false }), 'an account');
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /useKeyPrefix: false.*own TTLCache, or its own cache\.namespace/);
  });
}

for (const [name, storesOf] of Object.entries(SEPARATE)) {
  test(`useKeyPrefix: false gives no warning with ${name}`, async (t) => {
    const { keyvStore, warnings } = await start(t);
    assert.equal(await readOther(storesOf(keyvStore, t), { useKeyPrefix: false }), undefined);
    assert.deepEqual(warnings, []);
  });
}

for (const [name, Version, failing] of [
  ['Keyv 5', Keyv, 'listKeys'],
  ['Keyv 6', Keyv6, 'listKeys'],
  ['Keyv 6', Keyv6, 'get'],
]) {
  test(`clear of ${name} warns once if the driver's ${failing} fails`, async (t) => {
    const { keyvStore, warnings } = await start(t);
    let isDown = false;
    const travel = (method) => assert.ok(!isDown || !method.startsWith(failing), 'it is down');
    const store = keyvStore(shared(t, new ListedRows().driver(travel)));
    const keyv = new Version({ store, namespace: 'prices' }).on('error', () => {});
    const manager = createCache({ stores: [keyv] });
    await keyv.set('tea', 499);
    isDown = true;
    await manager.clear();
    await manager.clear();
    isDown = false;
    assert.equal(await keyv.get('tea'), 499);
    await manager.clear();
    assert.equal(await keyv.get('tea'), undefined);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /listing the keys has failed.*clear\(\)/);
  });
}
