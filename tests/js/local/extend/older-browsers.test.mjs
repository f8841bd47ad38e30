/** `persist` where strings have no `isWellFormed`, as before Chrome 111 and Firefox 119. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load, loadFresh } from '../../../lib/package.mjs';
import { manualClock } from '../../../lib/tools.mjs';

const { TTLCache } = await load();

const TEXTS = ['', 'Ada', '<"\\\n\u2028', '😀', '<😀', 'a\ud800b', '\udc00😀'];
const VALUE = { texts: TEXTS, keys: Object.fromEntries(TEXTS.map((text) => [text, 1])) };

test('dump writes the same bytes for an object with and without isWellFormed', async (t) => {
  const clock = manualClock();
  const cache = new TTLCache({ clock, defaultTtl: Infinity });
  await cache.set('user', VALUE);
  t.mock.method(Date, 'now', () => 1_800_000_000_000);
  const expected = await (await load('tidecache/persist')).dump(cache);

  const method = Object.getOwnPropertyDescriptor(String.prototype, 'isWellFormed');
  t.after(() => Object.defineProperty(String.prototype, 'isWellFormed', method));
  delete String.prototype.isWellFormed;
  const older = await loadFresh('persist.js');
  const snapshot = await older.dump(cache);
  assert.deepEqual(snapshot, expected);

  const restored = new TTLCache({ clock });
  await older.load(restored, snapshot);
  assert.deepEqual(await restored.get('user'), VALUE);
});
