/** `tidecache/http`: the `CachePolicy` API of http-cache-semantics, and the store for undici. */
import assert from 'node:assert/strict';

import { CachePolicy, HttpCache, UndiciStore } from 'tidecache/http';
import type {
  Evaluation,
  PolicyHeaders,
  PolicyObject,
  PolicyOptions,
  PolicyRequest,
  PolicyResponse,
  Revalidation,
  UndiciKey,
  UndiciResult,
  UndiciStoreOptions,
  UndiciValue,
} from 'tidecache/http';

const fields: PolicyHeaders = { host: 'app.example' };
const request: PolicyRequest = { method: 'GET', url: '/', headers: fields };
const response: PolicyResponse = {
  status: 200,
  headers: {
    'cache-control': 'max-age=10, stale-while-revalidate=10',
    etag: '"1"',
    vary: 'accept',
  },
};
const options: PolicyOptions = {
  shared: false,
  cacheHeuristic: 0.1,
  immutableMinTimeToLive: 86_400_000,
  ignoreCargoCult: false,
};
class Policy extends CachePolicy {
  static time = Date.now();

  override now(): number {
    return Policy.time;
  }
}
const policy = new Policy(request, response, options);
assert.deepEqual([policy.storable(), policy.status(), policy.maxAge()], [true, 200, 10]);
assert.equal(policy.satisfiesWithoutRevalidation(request), true);
assert.deepEqual([policy.stale(), policy.age(), policy.date()], [false, 0, Policy.time]);
assert.equal(policy.timeToLive(), 20_000);
const fresh: Evaluation = policy.evaluateRequest(request);
assert.deepEqual([fresh.response?.status, fresh.revalidation], [200, undefined]);
assert.equal(fresh.response?.headers['etag'], '"1"');

Policy.time += 10_000;
assert.deepEqual([policy.stale(), policy.useStaleWhileRevalidate()], [true, true]);
const revalidation: Revalidation | undefined = policy.evaluateRequest(request).revalidation;
assert.deepEqual(
  [revalidation?.synchronous, revalidation?.headers['if-none-match']],
  [false, '"1"'],
);
assert.equal(policy.revalidationHeaders(request)['if-none-match'], '"1"');
assert.equal(policy.responseHeaders()['age'], '10');
const answer = policy.revalidatedPolicy(request, { status: 304, headers: response.headers });
assert.deepEqual([answer.modified, answer.matches, answer.policy.stale()], [false, true, false]);

// Serialization to JSON
const object: PolicyObject = policy.toObject();
assert.equal(Policy.fromObject(JSON.parse(JSON.stringify(object)) as PolicyObject).stale(), true);
const { v, sh, ch, imm, icc, st, m, u, h, a } = object;
assert.deepEqual([v, sh, ch, imm, icc, st], [1, false, 0.1, 86_400_000, false, 200]);
assert.deepEqual([m, u, h, a], ['GET', '/', 'app.example', true]);
assert.equal(object.t, Policy.time - 10_000);
assert.deepEqual([object.resh['etag'], object.reqh], ['"1"', fields]);
assert.deepEqual([object.rescc['max-age'], object.reqcc], ['10', {}]);

// undici's store
const storeOptions: UndiciStoreOptions = {
  maxBytes: '1MB',
  maxEntries: 10,
  maxEntryBytes: 1_000,
  evictionPolicy: 'lru',
  clock: { now: () => 1_000 },
};
interface Stream {
  end(body: string, done: () => void): void;
}
const store = new UndiciStore<UndiciResult, Stream>(storeOptions);
const key: UndiciKey = { origin: 'http://app.example', method: 'GET', path: '/', headers: {} };
const value: UndiciValue = {
  statusCode: 200,
  statusMessage: 'OK',
  headers: { etag: '"1"' },
  vary: { accept: null },
  etag: '"1"',
  cacheControlDirectives: { 'max-age': 10 },
  cachedAt: 1_000,
  staleAt: 11_000,
  deleteAt: 21_000,
};
await new Promise<void>((resolve) => store.createWriteStream(key, value)?.end('body', resolve));
const held = store.get(key);
assert.ok(held);
assert.equal(Buffer.concat(held.body).toString(), 'body');
assert.deepEqual([held.statusCode, held.etag, held.staleAt], [200, '"1"', 11_000]);
assert.deepEqual(held.cacheControlDirectives, { 'max-age': 10 });
assert.deepEqual([store.count, store.size > 4], [1, true]);
store.delete(key);
assert.deepEqual([store.get(key), store.count], [undefined, 0]);
assert.deepEqual([UndiciStore.name, HttpCache.name], ['UndiciStore', 'HttpCache']);
