/** A removal in one tab, and a load or a `set` in another tab that has not got its message yet. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { makeProject } from '../lib/projects/project.mjs';

const FROM = '/node_modules/tidecache';

/** The test sets the time and delivers the messages, so each race has one order. */
const SCRIPT = `
import { TTLCache } from '${FROM}/index.js';
import { joinBy } from '${FROM}/channel.js';
import { indexedDb } from '${FROM}/persist.js';
globalThis.time = 1_800_000_000_000;
const open = (name, options) => {
  const persist = indexedDb(name, { delay: '1h', loadTimeout: '1h' });
  return new TTLCache({ persist, clock: { now: () => time }, ...options });
};
/** Resolves with two tabs. \`deliver\` gives \`late\` the messages of \`remover\`. */
globalThis.twoTabs = async (name) => {
  const messages = [];
  let receive;
  const sender = { post: (message) => messages.push(message), onMessage: () => () => {} };
  const onMessage = (listener) => {
    receive = listener;
    return () => {};
  };
  const remover = open(name, { channel: joinBy(sender) });
  const late = open(name, { channel: joinBy({ post() {}, onMessage }) });
  await Promise.all([remover.start(), late.start()]);
  return { remover, late, deliver: () => messages.splice(0).forEach((one) => receive(one)) };
};
globalThis.nextVisit = (name) => open(name).namespace('n').getEntry('user', { allowStale: true });
/** Starts a load. Returns a function that ends it, and stores what it has loaded. */
globalThis.startLoad = (cache, options) => {
  const { promise, resolve } = Promise.withResolvers();
  const loaded = cache.namespace('n').getOrSet('user', () => promise, { tags: ['t'], ...options });
  return async () => {
    resolve('Ada');
    await loaded;
    await cache.flush();
  };
};
globalThis.REMOVALS = {
  clear: (cache) => cache.clear(),
  'clear of the namespace': (cache) => cache.namespace('n').clear(),
  delete: (cache) => cache.namespace('n').delete('user'),
  invalidateTags: (cache) => cache.invalidateTags('t'),
};
globalThis.ready = true;
`;

const folder = await makeProject('persist-races', {
  'page.html': `<!doctype html>
<link rel="icon" href="data:," />
<script type="module" src="/page.js"></script>
`,
  'page.js': SCRIPT,
});
const site = await serve(folder);
const browser = await startChromium();
after(async () => {
  await browser.close();
  await site.close();
});
const page = await browser.newPage();
await page.goto(`${site.url}/page.html`);
await page.waitForFunction(() => globalThis.ready);

for (const removal of ['clear', 'clear of the namespace', 'delete', 'invalidateTags']) {
  test(`${removal} wins over a load in another tab, with or without its message`, async () => {
    const found = await page.evaluate(async (removal) => {
      const found = [];
      for (const fresh of [false, true]) {
        const name = `load ${removal} ${fresh}`;
        const { remover, late, deliver } = await twoTabs(name);
        const endLoad = startLoad(late, { fresh });
        time += 1;
        await REMOVALS[removal](remover);
        time += 10;
        // A write in between must not make the loaded value look newer.
        await late.set('other', 1);
        await late.flush();
        await endLoad();
        found.push(await nextVisit(name));
        await late.namespace('n').touch('user', '1d');
        await late.flush();
        found.push(await nextVisit(name));
        deliver();
        await late.close();
        found.push(await nextVisit(name));
      }
      return found.filter((entry) => entry !== undefined);
    }, removal);
    assert.deepEqual(found, []);
  });

  test(`${removal} keeps a load that begins after it in the same millisecond`, async () => {
    const ages = await page.evaluate(async (removal) => {
      const ages = [];
      for (const loader of ['remover', 'late']) {
        const name = `after ${removal} ${loader}`;
        const tabs = await twoTabs(name);
        await REMOVALS[removal](tabs.remover);
        await REMOVALS[removal](tabs.remover);
        tabs.deliver();
        const endLoad = startLoad(tabs[loader]);
        await tabs[loader].flush();
        time += 10;
        await endLoad();
        ages.push((await nextVisit(name))?.createdAt - time);
      }
      return ages;
    }, removal);
    assert.deepEqual(ages, [0, 0], 'createdAt is the end of the load');
  });
}

for (const removal of ['clear', 'clear of the namespace', 'invalidateTags']) {
  test(`${removal} that arrives late erases a newer set, as it does in memory`, async () => {
    const found = await page.evaluate(async (removal) => {
      const name = `set ${removal}`;
      const { remover, late, deliver } = await twoTabs(name);
      await REMOVALS[removal](remover);
      time += 10;
      await late.namespace('n').set('user', 'Ada', { tags: ['t'] });
      await late.flush();
      deliver();
      await late.flush();
      return nextVisit(name);
    }, removal);
    assert.equal(found, undefined);
  });
}

test('a set wins over a load in another tab that began before it', async () => {
  const found = await page.evaluate(async () => {
    const { remover, late, deliver } = await twoTabs('set wins');
    const endLoad = startLoad(late);
    time += 10;
    await remover.namespace('n').set('user', 'Grace');
    await remover.flush();
    time += 10;
    await endLoad();
    const before = await nextVisit('set wins');
    deliver();
    await late.flush();
    return [before?.value, (await nextVisit('set wins'))?.value];
  });
  assert.deepEqual(found, ['Grace', 'Grace']);
});

test('a load wins over earlier changes of its own tab, although the clock goes back', async () => {
  const found = await page.evaluate(async () => {
    const changes = {
      set: (space) => space.sync.set('user', 'Grace'),
      delete: (space) => space.sync.delete('user'),
    };
    const found = [];
    for (const [name, change] of Object.entries(changes)) {
      const { late } = await twoTabs(`back ${name}`);
      change(late.namespace('n'));
      time -= 500;
      const endLoad = startLoad(late, { fresh: true });
      await late.flush();
      await endLoad();
      found.push((await nextVisit(`back ${name}`))?.value);
    }
    return found;
  });
  assert.deepEqual(found, ['Ada', 'Ada']);
});

test('expire brings back no value that another tab has just replaced or deleted', async () => {
  const found = await page.evaluate(async () => {
    const found = {};
    const stale = { staleIfError: '1h' };
    const changes = {
      set: (cache) => cache.namespace('n').set('user', 'Grace', stale),
      delete: REMOVALS.delete,
    };
    for (const [kind, change] of Object.entries(changes)) {
      const name = `expire after ${kind}`;
      const { remover, late, deliver } = await twoTabs(name);
      await late.namespace('n').set('user', 'Ada', stale);
      await late.flush();
      time += 10;
      await change(remover);
      await remover.flush();
      time += 10;
      await late.namespace('n').expire('user');
      deliver();
      await late.flush();
      const inMemory = await late.namespace('n').getEntry('user', { allowStale: true });
      found[kind] = [inMemory?.value, (await nextVisit(name))?.value];
    }
    return found;
  });
  assert.deepEqual(found, { set: [undefined, 'Grace'], delete: [undefined, undefined] });
});

test('a loaded entry keeps its version while those of expired entries are pruned', async () => {
  const found = await page.evaluate(async () => {
    const { late } = await twoTabs('pruned');
    const endLoad = startLoad(late);
    const keys = Array.from({ length: 1_100 }, (_, at) => `k${at}`);
    const loads = keys.map((key) => late.getOrSet(key, () => key, { ttl: 20 }));
    time += 10;
    await Promise.all([endLoad(), ...loads]);
    await late.flush();
    time += 100;
    await late.getMany(keys);
    await late.delete('other');
    // `touch` is only persisted if the entry still has the same version as the stored one.
    await late.namespace('n').touch('user', 1_000);
    await late.flush();
    return (await nextVisit('pruned'))?.expiresAt - time;
  });
  assert.equal(found, 1_000);
});
