/**
 * Differential test of `CachePolicy` against npm's `http-cache-semantics`: both get the same
 * headers, and all results are compared. Each difference must be listed in
 * tests/js/lib/policy-exceptions.mjs.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';

import TheirPolicy from 'http-cache-semantics';

import { load } from '../../lib/package.mjs';
import { amount, longer, Random } from '../../lib/random.mjs';
import { drawCase, START } from '../lib/policy-cases.mjs';
import { EXCEPTIONS } from '../lib/policy-exceptions.mjs';

const { CachePolicy } = await load('tidecache/http');

let clock = START;
class Ours extends CachePolicy {
  now() {
    return clock;
  }
}
class Theirs extends TheirPolicy {
  now() {
    return clock;
  }
}

/** Enough cases to trigger every exception. `CASES=60000` takes two minutes. */
const ENOUGH = 12_000;
const CASES = Number(process.env.CASES ?? amount(1_000, longer(3_000, ENOUGH)));

/** Returns the results of all query methods of a policy for one case. */
function answers(Policy, { request, response, options, later, update, afterMs }) {
  clock = START;
  const policy = new Policy(request, response, options);
  clock = START + afterMs;
  const evaluation = policy.evaluateRequest(later);
  // `Date` is ignored: the npm package sets it to now, though it is the time at which the message
  // was created (RFC 9110, 6.6.1).
  const responseHeaders = { ...policy.responseHeaders(), date: undefined };
  const renewed = policy.revalidatedPolicy(later, update);
  return {
    storable: policy.storable(),
    satisfies: policy.satisfiesWithoutRevalidation(later),
    isServed: evaluation.response !== undefined,
    isSynchronous: evaluation.revalidation?.synchronous,
    age: policy.age(),
    maxAge: policy.maxAge(),
    stale: policy.stale(),
    timeToLive: policy.timeToLive(),
    useStaleWhileRevalidate: policy.useStaleWhileRevalidate(),
    status: policy.status(),
    date: policy.date(),
    responseHeaders,
    revalidationHeaders: policy.revalidationHeaders(later),
    object: policy.toObject(),
    modified: renewed.modified,
    matches: renewed.matches,
    renewedHeaders: renewed.policy.toObject().resh,
    renewedStatus: renewed.policy.status(),
  };
}

/**
 * Returns the names of the results that differ. Assertions would take 100 times as long, because
 * they describe each difference.
 */
function differences(ours, theirs) {
  return Object.keys(ours).filter((name) => !isDeepStrictEqual(ours[name], theirs[name]));
}

test('every difference from http-cache-semantics is a listed exception', () => {
  const seed = Number(process.env.SEED ?? 1);
  const random = new Random(seed);
  const alone = new Map(EXCEPTIONS.map(({ name }) => [name, 0]));
  /** One sample case for each result that differs without a listed exception. */
  const unexplained = new Map();
  let equal = 0;
  for (let number = 0; number < CASES; number++) {
    const drawn = drawCase(random);
    const [ours, theirs] = [answers(Ours, drawn), answers(Theirs, drawn)];
    const differing = differences(ours, theirs);
    equal += differing.length === 0 ? 1 : 0;
    for (const answer of differing) {
      const names = EXCEPTIONS.filter(
        ({ applies, answers: about }) => about.includes(answer) && applies(drawn),
      ).map(({ name }) => name);
      if (names.length === 0) {
        unexplained.set(answer, [`case ${number}`, ours[answer], theirs[answer], drawn]);
      }
      if (names.length === 1) alone.set(names[0], alone.get(names[0]) + 1);
    }
  }
  const samples = [...unexplained].map((sample) => JSON.stringify(sample)).join('\n');
  assert.equal(samples, '', `SEED=${seed}`);
  console.log(`${CASES} cases, ${equal} equal in every answer`);
  // Each exception must be the only explanation of some difference, or it could only hide bugs.
  const idle = [...alone].filter(([, count]) => count === 0).map(([name]) => name);
  if (CASES >= ENOUGH) assert.deepEqual(idle, []);
});

test('a policy survives JSON, and reads what http-cache-semantics has written', () => {
  const random = new Random(2);
  for (let number = 0; number < amount(200, longer(500, 2_000)); number++) {
    const drawn = drawCase(random);
    clock = START;
    const ours = new Ours(drawn.request, drawn.response, drawn.options);
    const theirs = new Theirs(drawn.request, drawn.response, drawn.options);
    clock = START + drawn.afterMs;
    for (const object of [ours.toObject(), theirs.toObject()]) {
      const read = Ours.fromObject(JSON.parse(JSON.stringify(object)));
      assert.ok(read instanceof Ours);
      const sides = [read, ours].map((policy) => [
        policy.storable(),
        policy.timeToLive(),
        policy.age(),
        policy.satisfiesWithoutRevalidation(drawn.later),
      ]);
      assert.deepEqual(sides[0], sides[1], JSON.stringify(drawn));
    }
  }
  assert.throws(() => Ours.fromObject({ v: 2 }), /Invalid serialization/);
  assert.throws(() => new Ours({}, { headers: {} }), /Request headers missing/);
  assert.throws(() => new Ours({ headers: {} }, {}), /Response headers missing/);
});

const COOKIES = ['a=1; Expires=Wed, 21 Oct 2037 07:28:00 GMT', 'b=2'];
const REQUEST = { url: '/', headers: { host: 'a.example' } };

/** Returns the private policy of a response with these headers, after a round trip through JSON. */
function storedPolicy(fields, request = REQUEST) {
  const headers = { 'cache-control': 'max-age=60', etag: '"1"', ...fields };
  const policy = new Ours(request, { headers }, { shared: false });
  return Ours.fromObject(JSON.parse(JSON.stringify(policy.toObject())));
}

test('Set-Cookie keeps its form: an array of several or of one, or a string', () => {
  for (const cookies of [COOKIES, [COOKIES[0]], COOKIES[0]]) {
    const policy = storedPolicy({ 'set-cookie': cookies });
    assert.deepEqual(policy.responseHeaders()['set-cookie'], cookies);
    assert.deepEqual(policy.evaluateRequest(REQUEST).response.headers['set-cookie'], cookies);
  }
});

test('cookies stay apart after a 304, whichever response has set them', () => {
  const after = (stored, update) => {
    const response = { status: 304, headers: { etag: '"1"', 'set-cookie': update } };
    const { policy } = storedPolicy({ 'set-cookie': stored }).revalidatedPolicy(REQUEST, response);
    assert.deepEqual(policy.toObject().resh['set-cookie'], policy.responseHeaders()['set-cookie']);
    return policy.responseHeaders()['set-cookie'];
  };
  assert.deepEqual(after(COOKIES, undefined), COOKIES);
  assert.deepEqual(after(undefined, COOKIES), COOKIES);
  assert.deepEqual(after('c=3', COOKIES), COOKIES);
  assert.deepEqual(after(COOKIES, ['c=3']), ['c=3']);
});

test('arrays of a request stay arrays when it is revalidated', () => {
  const headers = { ...REQUEST.headers, cookie: ['a=1', 'b=2'], 'if-none-match': ['"7"', '"8"'] };
  assert.deepEqual(storedPolicy({}).revalidationHeaders({ ...REQUEST, headers }), {
    ...headers,
    'if-none-match': '"7", "8", "1"',
  });
});

test('all lines of a repeated header count, and a header may be named constructor', () => {
  const request = { url: '/', headers: { 'cache-control': ['no-transform', 'no-store'] } };
  assert.equal(storedPolicy({}, request).storable(), false);
  const policy = storedPolicy({ 'cache-control': ['public', 'max-age=9'], constructor: 'a' });
  assert.equal(policy.maxAge(), 9);
  assert.equal(policy.responseHeaders().constructor, 'a');
});
