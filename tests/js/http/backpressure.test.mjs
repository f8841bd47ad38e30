/** Backpressure and cancellation of a download that is being stored. */
import assert from 'node:assert/strict';

import { load } from '../../lib/package.mjs';
import { elapse, virtualTest as test, timeOf } from '../../lib/time/virtual-time.mjs';
import {
  after,
  bodyOf,
  MINUTE,
  NO_STORE,
  PASSING,
  says,
  start,
  URL_A,
} from '../lib/scripted-origin.mjs';

const { HttpSemantics, StaleWhileRevalidate } = await load('tidecache/http');

const CHUNK = 1 << 18;
const BYTES = 16 * CHUNK;
const SIZED = { ...MINUTE, 'content-length': `${BYTES}` };

/** Returns an origin whose body of 4 MB begins after `ms`. Its `bytes` count what was read. */
function large(headers, ms = 0) {
  const pull = async (controller) => {
    if (ms > 0 && answer.bytes === 0) await elapse(ms);
    controller.enqueue(new Uint8Array(CHUNK));
    if ((answer.bytes += CHUNK) === BYTES) controller.close();
  };
  const answer = says(() => new ReadableStream({ pull }), headers);
  answer.bytes = 0;
  return answer;
}

test('at most 2 MB are read ahead of the caller, until another request waits', async () => {
  const [site, answer] = [start(), large(SIZED)];
  await site.send(answer);
  await elapse(100);
  assert.ok(answer.bytes <= 2e6, `${answer.bytes} bytes`);
  assert.equal(await timeOf(() => site.send(answer)), 0);
  assert.equal(site.requests, 1);
});

test('the caller sets the pace again when the others have stopped waiting', async () => {
  const [site, answer] = [start(), large(MINUTE, 1_200)];
  await site.send(answer);
  await site.read(says('own', NO_STORE));
  await elapse(1_000);
  assert.ok(answer.bytes <= 2e6, `${answer.bytes} bytes`);
});

for (const [what, answer] of [
  ['has begun', large(SIZED)],
  ['begins during it', after(600, large(SIZED))],
  ['has no length, and for which nobody waits any more', large(MINUTE, 1_200)],
]) {
  test(`close stores an unread body that ${what}`, async () => {
    const site = start();
    const slow = says(() => bodyOf(700, 'a'), { ...MINUTE, 'content-length': '1' });
    await site.send(slow, undefined, { url: `${URL_A}/other` });
    const unread = site.send(answer);
    await elapse(500);
    await site.cache.close();
    assert.equal(site.count('stored'), 2);
    await (await unread).body.cancel();
  });
}

const refusing = { cacheWillUpdate: () => null };
const cloning = { cacheWillUpdate: ({ response }) => response.clone() };

for (const [what, plugins, fields] of [
  ['a plugin refuses', [refusing]],
  ['a plugin refuses after another has cloned it', [cloning, refusing]],
  ['still sets a cookie after the plugins', PASSING, { 'set-cookie': 'a' }],
]) {
  test(`a caller does not wait for the store if a large response ${what}`, async () => {
    const call = [large({ ...SIZED, ...fields }), new HttpSemantics({ plugins })];
    assert.equal(await timeOf(() => start({ shared: true }).read(...call)), 0);
  });
}

test('a refresh cancels a body that is not stored, and survives one that has failed', async (t) => {
  const cancel = t.mock.fn();
  const failed = { start: (controller) => controller.error(new Error('reset')) };
  for (const source of [{ cancel }, failed]) {
    const [site, strategy] = [start(), new StaleWhileRevalidate()];
    await site.visit(says('old'), strategy);
    assert.equal(await site.visit(says(new ReadableStream(source), {}, 503), strategy), 'old');
    await elapse(1);
  }
  assert.equal(cancel.mock.callCount(), 1);
});

test('close cancels a refresh whose body does not end', async (t) => {
  const [site, strategy, cancel] = [start(), new StaleWhileRevalidate(), t.mock.fn()];
  await site.visit(says('old'), strategy);
  await site.read(says(new ReadableStream({ cancel })), strategy);
  assert.equal(await timeOf(() => site.cache.close()), 1_000);
  assert.equal(cancel.mock.callCount(), 1);
});
