/** Random walks over real tabs. `cargo xtask soak tabs` makes long ones, also in Firefox. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';

import { longer, seeds } from '../js/lib/random.mjs';
import { startFirefox, startFullChromium } from './lib/browsers.mjs';
import { bundlePages, RELEASE, walk } from './lib/walk.mjs';

const BROWSERS = { Chromium: startFullChromium, Firefox: startFirefox };
const STEPS = longer(40, 300);

const { current, released } = await bundlePages();

for (const name of longer(['Chromium'], ['Chromium', 'Firefox'])) {
  describe(`tabs in ${name}`, () => {
    let browser;
    before(async () => (browser = await BROWSERS[name]()));
    after(() => browser.close());

    for (const seed of seeds(2)) {
      const isMixed = seed % 2 === 0;
      const tabs = isMixed ? `tabs, one of them of ${RELEASE},` : 'tabs';
      test(`walk ${seed}: ${tabs} see no removed value and lose no flushed one`, async (t) => {
        const scripts = isMixed ? { current, released } : { current };
        const counts = await walk(t, browser, { scripts, seed, steps: STEPS });
        t.diagnostic(JSON.stringify(counts));
        assert.ok(counts.seen > 0 && counts.required > 0, 'the walk has checked nothing');
      });
    }

    test(`the walk finds the sign-out that ${RELEASE} undoes`, async (t) => {
      const options = { scripts: { current: released }, seed: 1, steps: 100, removals: ['clear'] };
      await assert.rejects(walk(t, browser, options), /a removed value is seen after clear in/);
    });
  });
}
