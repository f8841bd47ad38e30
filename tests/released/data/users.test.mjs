/** Directories with the responses of API keys and with cookies, between releases and today. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import test, { mock } from 'node:test';

import { loadReleased, loadToday, scratch, since, stored } from '../../lib/releases/releases.mjs';
import { compareApiKeys, fillApiKeys } from './lib/api-keys.mjs';

const [released, today] = [await loadReleased('0.9.0', 'http'), await loadToday('http')];

mock.method(console, 'warn', () => undefined);

const ADA = { authorization: 'Bearer café', 'x-api-key': 'key of Ada' };
const BOB = { ...ADA, 'x-api-key': 'key of Bob' };
const online = (headers) => async () => new Response('orders', { headers });
const offline = () => Promise.reject(new TypeError('offline'));

/** Opens a cache for one request, and resolves with its body and its cookies. */
async function visit({ createCache }, options, network, headers) {
  const cache = createCache(options);
  try {
    const response = await cache.fetch(network)('https://api.test/', { headers });
    return [await response.text(), ...response.headers.getSetCookie()];
  } finally {
    await cache.close();
  }
}

for (const release of since('0.10.0')) {
  test(`responses that ${release} has stored answer only their API keys`, () =>
    compareApiKeys(today, stored(release, 'http-api-keys')));

  test(`${release} serves the responses that are stored today only to their API keys`, async () => {
    const directory = scratch();
    await fillApiKeys(today, directory);
    await compareApiKeys(await loadReleased(release, 'http'), directory);
  });
}

test('a response for an API key opens in 0.9.0, and afterwards is still kept apart', async () => {
  const storage = { directory: scratch() };
  await visit(today, { storage }, online(), ADA);
  assert.deepEqual(await visit(released, { storage }, offline, ADA), ['orders']);
  assert.deepEqual(await visit(today, { storage }, offline, ADA), ['orders']);
  await assert.rejects(visit(today, { storage }, offline, BOB), /offline/);

  const file = path.join(storage.directory, 'tidecache%2Fdefault/journal.ndjson');
  const journal = await readFile(file, 'utf8');
  const hash = createHash('sha256').update('[["x-api-key","key of Ada"]]').digest('hex');
  assert.equal(JSON.parse(journal).put.apiKeys, hash);
  assert.doesNotMatch(journal, /key of Ada/);
});

test('a response of 0.9.0 answers all API keys until it is replaced', async () => {
  const storage = { directory: scratch() };
  await visit(released, { storage }, online(), ADA);
  assert.deepEqual(await visit(today, { storage }, offline, BOB), ['orders']);
  await visit(today, { storage }, online(), ADA);
  await assert.rejects(visit(today, { storage }, offline, BOB), /offline/);
});

test('a shared cache serves no cookie that 0.9.0 has stored', async () => {
  const options = { shared: true, storage: { directory: scratch() } };
  await visit(released, options, online({ 'cache-control': 'public', 'set-cookie': 'user=ada' }));
  assert.deepEqual(await visit(released, options, offline), ['orders', 'user=ada']);
  assert.deepEqual(await visit(today, options, offline), ['orders']);
});
