/** The property `changed` of the event `stored`. */
import assert from 'node:assert/strict';

import { Browser } from '../../lib/caches/fake-browser.mjs';
import { load } from '../../lib/package.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';
import { bodyOf, PASSING, says, start } from '../lib/scripted-origin.mjs';

const { NetworkFirst } = await load('tidecache/http');

const strategy = new NetworkFirst({ plugins: PASSING });
const LARGE = new Uint8Array((8 << 20) + 2);
const MODIFIED = { 'last-modified': new Date(0).toUTCString() };

/** Stores the response of `answer`, and resolves with `changed` of its event. */
async function changedBy(site, answer) {
  const response = await site.send(answer, strategy);
  await response.body.pipeTo(new WritableStream());
  await site.cache.settled();
  return site.events.at(-1)?.changed;
}

async function check(site, steps) {
  for (const [at, [changed, answer]] of steps.entries()) {
    assert.equal(await changedBy(site, answer), changed, `step ${at}`);
  }
}

test('changed compares the status and the bytes, in whatever chunks they come', () =>
  check(start(), [
    [undefined, says('one', {})],
    [false, says(() => bodyOf('o', 'ne'), { etag: '"1"' })],
    [true, says('two', { etag: '"1"' })],
    [true, says('two', { etag: '"1"' }, 404)],
  ]));

test('above 8 MB, changed compares the lengths, ETag and Last-Modified', () =>
  check(start(), [
    [undefined, says(LARGE.subarray(1), {})],
    [true, says(LARGE, {})],
    [true, says(LARGE, { etag: '"1"' })],
    [true, says(LARGE, { etag: '"1"', ...MODIFIED })],
    [false, says(LARGE, { etag: '"1"', ...MODIFIED })],
  ]));

test('changed compares the validators of what a cache without a listener has stored', async () => {
  new Browser().install();
  const [earlier, page] = [start({ storage: 'auto', on: undefined }), says('one', MODIFIED)];
  await earlier.visit(page, strategy);
  await earlier.cache.close();
  const site = start({ storage: 'auto' });
  assert.equal(await site.stored(), 'one');
  assert.equal(await changedBy(site, page), false);
});
