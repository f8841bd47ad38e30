/** Random walks over real tabs. `cargo xtask soak tabs` makes long ones, also in Firefox. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';

import { startFirefox, startFullChromium } from '../lib/browsers/browsers.mjs';
import { longer, seeds } from '../lib/random.mjs';
import { bundlePages, walk } from './lib/walk.mjs';

const BROWSERS = { Chromium: startFullChromium, Firefox: startFirefox };
const STEPS = longer(25, 150);

const { current, released } = await bundlePages();

for (const name of longer(['Chromium'], ['Chromium', 'Firefox'])) {
  const concurrency = name === 'Chromium' ? 4 : 1;
  describe('tabs see no removed value, and lose no flushed one', { concurrency }, () => {
    /** Started by the first test that runs, so that a pattern of names can select a browser. */
    let started;
    const browser = () => (started ??= BROWSERS[name]());
    after(async () => (await started)?.close());

    for (const seed of seeds(2)) {
      const isMixed = seed % 2 === 0;
      test(`${name}: walk ${seed}${isMixed ? ', with a tab of the previous release' : ''}`, async (t) => {
        const scripts = isMixed ? { current, released } : { current };
        const counts = await walk(t, await browser(), { scripts, seed, steps: STEPS });
        t.diagnostic(JSON.stringify(counts));
        assert.ok(counts.seen > 0 && counts.required > 0, 'the walk has checked nothing');
      });
    }

    test(`${name}: a load does not undo the clear of another tab`, async (t) => {
      const options = { scripts: { current }, seed: 1, steps: 100, removals: ['clear'] };
      const counts = await walk(t, await browser(), options);
      assert.ok(counts.races > 0, 'the walk has had no race');
    });
  });
}
