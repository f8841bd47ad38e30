/**
 * Steady traffic on one URL from a cold start, in virtual time. The rule: after the first
 * responses, the origin gets no more requests than without a cache, and no call waits for a
 * response that it cannot use.
 */
import assert from 'node:assert/strict';

import { elapse } from '../time/virtual-time.mjs';

/** How long the origin takes to send the response headers, and then the body. */
const HEAD_MS = 190;
const BODY_MS = 70;
const INTERVAL_MS = 50;
const FIRST_CALLS = 12;
const JUDGED_CALLS = 40;
/** The content of a changing URL changes at this interval. */
const EDITION_MS = 930;

/** The size of the body of the kind `too large`. The caches of the tests hold less. */
export const LARGE_BYTES = 100_000;

const says = (control, fields) => ({ fields: { 'cache-control': control, ...fields } });
const MINUTE = says('max-age=60');

/**
 * The scenarios, by name. `status`, `fields` and `validator` (by default an `ETag`) define the
 * response. `cache` is the cache mode of the requests, and `headers(n)` returns the headers of the
 * nth request.
 */
export const KINDS = {
  'no headers': { validator: null },
  'only an ETag': {},
  'a strong ETag in each 304': { fieldsOf304: (edition) => ({ etag: `"${edition}"` }) },
  'no-cache': says('no-cache'),
  'no-cache with max-age': says('no-cache, max-age=60'),
  'no-cache with Last-Modified': { ...says('no-cache'), validator: 'last-modified' },
  'max-age=0': says('public, max-age=0, must-revalidate'),
  'max-age=1': says('max-age=1'),
  'an Age above max-age': says('max-age=60', { age: '600' }),
  'stale-while-revalidate': says('max-age=0, stale-while-revalidate=60'),
  'no-store': says('no-store'),
  private: says('private, max-age=60'),
  'Set-Cookie': says('max-age=60', { 'set-cookie': 'session=1' }),
  'Vary: *': says('max-age=60', { vary: '*' }),
  'a variant for each call': says('max-age=60', { vary: 'x-call' }),
  'three variants': {
    ...says('max-age=1', { vary: 'accept' }),
    headers: (call) => ({ accept: `text/${call % 3}` }),
  },
  'three API keys': { headers: (call) => ({ 'x-api-key': `${call % 3}` }) },
  'the mode no-cache': { ...MINUTE, cache: 'no-cache' },
  'the mode reload': { ...MINUTE, cache: 'reload' },
  'requests with no-cache': { ...MINUTE, headers: () => ({ 'cache-control': 'no-cache' }) },
  'requests with Pragma': { ...MINUTE, headers: () => ({ pragma: 'no-cache' }) },
  'requests with validators': { headers: () => ({ 'if-none-match': 'W/"0"' }) },
  'too large': { ...MINUTE, bytes: LARGE_BYTES },
  'status 404': { status: 404, validator: null },
  'status 500': { status: 500, validator: null },
  'an outage': { ...says('max-age=1, stale-if-error=60'), isDownLater: true },
};

/**
 * Sends the traffic, and resolves with counts for the calls after the first `FIRST_CALLS`.
 *
 * `open(origin)` resolves with `get({ headers, cache })`, which resolves with `{ status, body }`.
 * `origin(headers)` resolves with `{ status, fields, body }`, whose body is a stream or `null`.
 */
export async function sendTraffic(open, kind, { isChanging = false } = {}) {
  const calls = [];
  const start = performance.now();
  const get = await open(async (headers) => {
    const request = { at: performance.now() };
    calls[headers['x-call']].requests.push(request);
    await elapse(HEAD_MS);
    const edition = isChanging ? Math.floor((performance.now() - start) / EDITION_MS) : 0;
    const isDown = kind.isDownLater && headers['x-call'] >= FIRST_CALLS;
    const response = respond(isDown ? KINDS['status 500'] : kind, edition, headers);
    request.isDownload = response.body !== null;
    return response;
  });
  const send = async (number) => {
    await elapse((number + 1) * INTERVAL_MS);
    calls[number] = { sentAt: performance.now(), requests: [] };
    const headers = { 'x-call': String(number), ...kind.headers?.(number) };
    const { status, body } = await get({ headers, cache: kind.cache });
    calls[number].endedAt = performance.now();
    if (status === 304 && 'if-none-match' in headers) return;
    if (status === 500 && kind.isDownLater) return;
    assert.deepEqual([status, body.trim()], [kind.status ?? 200, 'high tide']);
  };
  await Promise.all(Array.from({ length: FIRST_CALLS + JUDGED_CALLS }, (_, at) => send(at)));
  // Refreshes may still be running.
  await elapse(2 * (HEAD_MS + BODY_MS));
  const judged = calls.slice(FIRST_CALLS);
  const requests = judged.flatMap((call) => call.requests);
  return {
    extraRequests: Math.max(0, requests.length - JUDGED_CALLS),
    delayedCalls: judged.filter(isDelayed).length,
    requests: requests.length,
    downloads: requests.filter(({ isDownload }) => isDownload).length,
  };
}

/** Whether a call took longer than without a cache, or waited and then needed its own request. */
function isDelayed({ sentAt, endedAt, requests }) {
  const isSlower = endedAt - sentAt > HEAD_MS + BODY_MS;
  return isSlower || requests.some(({ at }) => sentAt < at && at < endedAt);
}

function respond(kind, edition, headers) {
  const { status = 200, fields, fieldsOf304, validator = 'etag', bytes = 0 } = kind;
  const value = validator === 'etag' ? `W/"${edition}"` : new Date(1000 * edition).toUTCString();
  const all = { ...fields, ...(validator && { [validator]: value }) };
  if (validator && value === (headers['if-none-match'] ?? headers['if-modified-since'])) {
    return { status: 304, fields: { ...all, ...fieldsOf304?.(edition) }, body: null };
  }
  const body = new ReadableStream({
    async start(stream) {
      stream.enqueue(new TextEncoder().encode('high '));
      await elapse(BODY_MS);
      stream.enqueue(new TextEncoder().encode('tide'.padEnd(bytes)));
      stream.close();
    },
  });
  return { status, fields: all, body };
}

/**
 * Asserts the rule for a kind of URL, both constant and changing. `exceptions` has the counts that
 * may be above zero, with their limits.
 */
export async function assertNoWorse(open, name, exceptions = {}) {
  for (const isChanging of [false, true]) {
    const counts = await sendTraffic(open, KINDS[name], { isChanging });
    for (const count of ['extraRequests', 'delayedCalls']) {
      const message = JSON.stringify({ isChanging, ...counts });
      assert.ok(counts[count] <= (exceptions[count] ?? 0), message);
    }
  }
}
