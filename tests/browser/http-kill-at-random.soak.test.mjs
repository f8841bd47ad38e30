/**
 * Kills a service worker `KILLS` times at random while it fetches, stores, replaces and evicts.
 * Every response that is served afterwards must be intact, belong to its URL, and be within its
 * lifetime.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startHttpSite } from '../lib/browsers/http-site.mjs';
import { Random, seeds, told } from '../lib/random.mjs';
import { letTimePass } from '../lib/wait.mjs';

const KILLS = Number(process.env.KILLS ?? 20);
const URLS = 24;
const LIFE_MS = 2_000;

const [seed] = seeds(1);
const site = await startHttpSite('http-kill-at-random');
const browser = await startChromium();
after(async () => {
  await browser.close();
  await site.close();
});

/** Returns a body with its path, its creation time, and a hash that shows whether it is intact. */
function makeBody(path, chance) {
  const text = `${path} ${Date.now()} ${'.'.repeat(chance.below(30_000))}`;
  return `${createHash('sha256').update(text).digest('hex')} ${text}`;
}

/**
 * Fetches random URLs up to the time `until`. Returns the wrong responses, and counts of the rest.
 */
async function hammer([until, urls, life, seed]) {
  const outcome = { wrong: [], right: 0, hits: 0, failed: 0 };
  let state = seed;
  const next = (limit) => (state = (Math.imul(state, 1103515245) + 12345) >>> 1) % limit;
  const one = async () => {
    while (Date.now() < until) {
      const path = `/${['data', 'first'][next(2)]}/${next(urls)}`;
      try {
        const asked = Date.now();
        const response = await fetch(path);
        const body = await response.text();
        const [hash, ...words] = body.split(' ');
        const text = new TextEncoder().encode(words.join(' '));
        const digest = new Uint8Array(await crypto.subtle.digest('SHA-256', text));
        const found = Array.from(digest, (byte) => byte.toString(16).padStart(2, '0')).join('');
        const isHit = /;hit/.test(response.headers.get('cache-status') ?? '');
        const age = asked - Number(words[1]);
        if (found !== hash || words[0] !== path)
          outcome.wrong.push(`${path}: ${body.slice(0, 90)}`);
        // Allow one more second, because the origin's Date header has whole seconds.
        else if (path.startsWith('/data') && age > life + 1_000) {
          outcome.wrong.push(`${path}: ${age} ms old`);
        } else outcome.right += 1;
        if (isHit) outcome.hits += 1;
      } catch {
        outcome.failed += 1;
      }
    }
  };
  await Promise.all([one(), one(), one(), one()]);
  return outcome;
}

test(`${KILLS} kills cause no corrupt or expired response`, async () => {
  const chance = new Random(seed);
  site.answer = (_, response, pathname) => {
    if (!/^\/(data|first)\//.test(pathname)) return false;
    response.writeHead(200, { 'cache-control': `public, max-age=${LIFE_MS / 1000}` });
    response.end(makeBody(pathname, chance));
    return true;
  };
  const page = await browser.newPage();
  const client = await page.context().newCDPSession(page);
  await client.send('ServiceWorker.enable');
  await page.goto(site.url);
  await page.evaluate(() => globalThis.started);
  const sum = { right: 0, hits: 0, failed: 0 };
  // On a busy machine, a worker that lives for 100 ms stores nothing. So `pace` lets workers live
  // longer there, and the loop continues until there are enough hits.
  let pace = 1;
  for (let kills = 0; kills < KILLS || sum.hits <= KILLS / 2 || sum.right <= KILLS;) {
    assert.ok(kills < 10 * KILLS + 100, `too little is served: ${JSON.stringify(sum)}`);
    const batch = Math.min(10, Math.max(1, KILLS - kills));
    const end = Date.now() + batch * 120 * pace;
    const work = page.evaluate(hammer, [end, URLS, LIFE_MS, seed + kills]);
    for (let at = 0; at < batch; at++) {
      // Paces the kills.
      await letTimePass((20 + chance.below(120)) * pace);
      await client.send('ServiceWorker.stopAllWorkers');
    }
    kills += batch;
    const outcome = await work;
    assert.deepEqual(outcome.wrong, [], told(new Error(), `SEED=${seed}`).message);
    for (const name of Object.keys(sum)) sum[name] += outcome[name];
    if (outcome.hits < batch) pace = Math.min(2 * pace, 32);
  }
  // Check that the final contents are intact too, by reading them with a newly started worker.
  await client.send('ServiceWorker.stopAllWorkers');
  const last = await page.evaluate(hammer, [Date.now() + 1_000, URLS, LIFE_MS, seed]);
  assert.deepEqual(last.wrong, []);
  console.log(`# ${KILLS} kills, SEED=${seed}: ${JSON.stringify(sum)}`);
});
