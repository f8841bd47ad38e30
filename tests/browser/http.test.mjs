/** `tidecache/http` in Chromium: a service worker in front of a real server. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startHttpSite } from '../lib/browsers/http-site.mjs';
import { untilInPage } from '../lib/browsers/page-waits.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { until } from '../lib/wait.mjs';

const site = await startHttpSite('http');
const browser = await startChromium();
after(async () => {
  await browser.close();
  await site.close();
});

/** Resets the origin, and runs `work` with a page in a new profile whose worker is active. */
async function visit(work) {
  Object.assign(site, { version: '1', before: '', isDown: false, answer: undefined });
  const context = await browser.newContext();
  try {
    const page = await context.newPage();
    await open(page);
    site.asked.length = 0;
    await work(page, context);
  } finally {
    await context.close();
  }
}

/** Opens the site and waits for its worker. */
async function open(page) {
  await page.goto(site.url);
  await page.evaluate(() => globalThis.started);
}

/** Fetches in the page, and resolves with the status, type, body and `Cache-Status` header. */
const get = (page, url, init = {}) =>
  page.evaluate(
    async ([url, init]) => {
      const response = await fetch(url, init);
      const body = init.mode === 'no-cors' ? '' : await response.text();
      const { status, type } = response;
      return { status, type, body, said: response.headers.get('cache-status') };
    },
    [url, init],
  );
const ask = (page) => page.evaluate(() => globalThis.ask('stats'));

/** Stops the service workers immediately, as a browser does to free memory. */
async function killWorkers(page) {
  const client = await page.context().newCDPSession(page);
  await client.send('ServiceWorker.enable');
  await client.send('ServiceWorker.stopAllWorkers');
  await client.detach();
}

const row = matrix('http-chromium');
const inChromium = {
  runtime: 'Chromium',
  version: browser.version(),
  by: 'a service worker, offline',
};
row({ ...inChromium, name: 'without a network the page loads again, and what it has seen' }, () =>
  visit(async (page) => {
    const seen = await get(page, '/data/a');
    await ask(page);
    await killWorkers(page);
    site.isDown = true;
    await page.reload();
    assert.equal(await page.textContent('#version'), '1');
    await page.evaluate(() => globalThis.started);
    const again = await get(page, '/data/a');
    assert.deepEqual([again.body, again.status], [seen.body, 200]);
    assert.match(again.said, /^tidecache;hit;ttl=/);
    await assert.rejects(get(page, '/data/never'), /Failed to fetch/);
    assert.deepEqual(site.asked, ['/data/a']);
  }),
);

test('a new version of the worker precaches its files and removes the old ones', () =>
  visit(async (page) => {
    site.version = '2';
    await page.evaluate(async () => {
      const registration = await navigator.serviceWorker.getRegistration();
      const changed = new Promise((resolve) =>
        navigator.serviceWorker.addEventListener('controllerchange', resolve, { once: true }),
      );
      await registration.update();
      await changed;
    });
    await untilInPage(page, async () => {
      const { active } = await navigator.serviceWorker.getRegistration();
      return active.state === 'activated';
    });
    site.isDown = true;
    await page.reload();
    assert.equal(await page.textContent('#version'), '2');
    const bodies = await page.evaluate(async () => {
      const cache = await caches.open(`tidecache/%precache/site/${location.origin}/`);
      return (await cache.keys()).length;
    });
    assert.equal(bodies, 3);
  }));

test('concurrent fetches of two tabs share one request', () =>
  visit(async (page, context) => {
    const other = await context.newPage();
    await open(other);
    site.asked.length = 0;
    let answer;
    const isAnswered = new Promise((resolve) => (answer = resolve));
    site.answer = async (_, response, pathname) => {
      if (pathname !== '/data/once') return false;
      await isAnswered;
      response.writeHead(200, { 'cache-control': 'public, max-age=3600' });
      response.end('once');
      return true;
    };
    const asking = [get(page, '/data/once'), get(other, '/data/once'), get(page, '/data/once')];
    await until('the worker has all three requests', async () => {
      const arrived = await page.evaluate(() => globalThis.ask('arrived'));
      return arrived.filter((path) => path === '/data/once').length === 3;
    });
    answer();
    for (const { body } of await Promise.all(asking)) assert.equal(body, 'once');
    // A second or two after a navigation, the browser checks the worker's scripts for an update.
    const asked = site.asked.filter((path) => !/\/(sw\.mjs|http\.js)$/.test(path));
    assert.deepEqual(asked, ['/data/once']);
  }));

test('two pages without a service worker share one request through a Web Lock', () =>
  visit(async (page, context) => {
    const other = await context.newPage();
    site.answer = async (_, response, pathname) => {
      if (pathname !== '/direct/a') return false;
      // Respond only once the other page is waiting for the lock.
      await untilInPage(page, async () => (await navigator.locks.query()).pending.length > 0);
      response.writeHead(200, { 'cache-control': 'max-age=3600' });
      response.end('direct');
      return true;
    };
    const fetchCached = async () => {
      const { createCache } = await import('/node_modules/tidecache/http.js');
      const cache = createCache({ name: 'pages' });
      const response = await cache.fetch(fetch)('/direct/a');
      return response.text();
    };
    // Unregister the service worker, which would add its own cache.
    await page.evaluate(async () => (await navigator.serviceWorker.getRegistration()).unregister());
    await Promise.all([page, other].map((one) => one.goto(`${site.url}/blank.html`)));
    site.asked.length = 0;
    const texts = await Promise.all([page.evaluate(fetchCached), other.evaluate(fetchCached)]);
    assert.deepEqual(texts, ['direct', 'direct']);
    assert.equal(site.asked.filter((path) => path === '/direct/a').length, 1);
  }));

test('an abort ends the wait for another page, and leaves no lock behind', () =>
  visit(async (page) => {
    const seen = await page.evaluate(async () => {
      // Two caches of one name take the same locks as two pages.
      const [first, second] = [0, 1].map(() => globalThis.http.createCache({ name: 'pages' }));
      const [asked, answer] = [Promise.withResolvers(), Promise.withResolvers()];
      const slow = first.fetch(() => (asked.resolve(), answer.promise))('/report');
      await asked.promise;
      const caller = new AbortController();
      const waiting = second.fetch(fetch)('/report', { signal: caller.signal });
      const pending = async () => (await navigator.locks.query()).pending.length;
      while ((await pending()) === 0);
      caller.abort();
      // The lock request is still pending, which shows that the abort ended the wait, not a
      // timeout.
      const seen = [await waiting.catch(({ name }) => name), await pending()];
      answer.resolve(new Response('report'));
      await (await slow).text();
      return seen;
    });
    assert.deepEqual(seen, ['AbortError', 1]);
    await untilInPage(page, async () => {
      const { held, pending } = await navigator.locks.query();
      return ![...held, ...pending].some(({ name }) => name.endsWith('/report'));
    });
  }));

test('a renewed API key keeps the offline data of a browser', () =>
  visit(async (page) => {
    const seen = await get(page, '/data/a', { headers: { 'x-api-key': 'old' } });
    await ask(page);
    site.isDown = true;
    assert.equal((await get(page, '/data/a', { headers: { 'x-api-key': 'new' } })).body, seen.body);
  }));

/** Without a user, a route stores only such responses. */
const PUBLIC = { 'cache-control': 's-maxage=600' };

test('a Range request, as for a video, is served from the stored body', () =>
  visit(async (page) => {
    const body = Buffer.from(Array.from({ length: 300_000 }, (_, at) => 65 + (at % 26)));
    site.answer = (_, response, pathname) => {
      if (pathname !== '/first/video') return false;
      response.writeHead(200, { ...PUBLIC, 'content-type': 'text/plain' });
      response.end(body);
      return true;
    };
    await get(page, '/first/video');
    await ask(page);
    const part = await get(page, '/first/video', { headers: { range: 'bytes=260000-260025' } });
    assert.deepEqual([part.status, part.body], [206, 'ABCDEFGHIJKLMNOPQRSTUVWXYZ']);
    assert.deepEqual(site.asked, ['/first/video']);
  }));

/** Returns a WAV file of 8,000 bytes per second. A `<video>` can seek in it by byte offset. */
function makeFilm(seconds) {
  const film = Buffer.alloc(44 + 8_000 * seconds, 128);
  film.write('RIFF____WAVEfmt ', 'latin1');
  film.writeUInt32LE(film.length - 8, 4);
  // The fmt chunk: its length; PCM, mono; sample rate; byte rate; 1 byte per frame, 8 bits per
  // sample.
  film.writeUInt32LE(16, 16);
  film.writeUInt32LE(0x10001, 20);
  film.writeUInt32LE(8_000, 24);
  film.writeUInt32LE(8_000, 28);
  film.writeUInt32LE(0x80001, 32);
  film.write('data', 36, 'latin1');
  film.writeUInt32LE(film.length - 44, 40);
  return film;
}

test('a <video> can seek offline, using ranges of the stored response', () =>
  visit(async (page) => {
    const film = makeFilm(2_000);
    site.answer = (_, response, pathname) => {
      if (pathname !== '/first/film') return false;
      response.writeHead(200, {
        ...PUBLIC,
        'content-type': 'audio/wav',
        'content-length': film.length,
      });
      response.end(film);
      return true;
    };
    await page.evaluate(async () => (await fetch('/first/film')).arrayBuffer());
    await ask(page);
    site.isDown = true;
    const parts = [];
    page.on('response', (response) => {
      if (!response.url().endsWith('/first/film')) return;
      const [, start] = /^bytes (\d+)-/.exec(response.headers()['content-range']) ?? [];
      parts.push([response.status(), Math.round(start / 8_000_000)]);
    });
    const seen = await page.evaluate(async () => {
      const video = document.body.appendChild(document.createElement('video'));
      const once = (name) =>
        new Promise((resolve, reject) => {
          video.addEventListener(name, resolve, { once: true });
          video.onerror = () => reject(new Error(video.error.message));
        });
      const isLoaded = once('loadedmetadata');
      video.src = '/first/film';
      await isLoaded;
      const moments = [];
      for (const moment of [1_900, 5, 1_000]) {
        const isThere = once('seeked');
        video.currentTime = moment;
        await isThere;
        moments.push(video.currentTime);
      }
      return { duration: video.duration, moments };
    });
    assert.deepEqual(seen, { duration: 2_000, moments: [1_900, 5, 1_000] });
    // The start, the end and the middle were each fetched with a separate range request.
    assert.deepEqual([...new Set(parts.map(String))], ['206,0', '206,2', '206,1']);
    assert.deepEqual(site.asked, ['/first/film']);
  }));

test('opaque responses are stored only if their route sets a limit for them', () =>
  visit(async (page) => {
    site.answer = (_, response, pathname) => {
      if (pathname !== '/refused') return false;
      // Keep the response out of the browser's HTTP cache too.
      response.writeHead(200, { 'cache-control': 'no-store' });
      response.end();
      return true;
    };
    const opaque = (where) => get(page, `${site.other}${where}`, { mode: 'no-cors' });
    assert.equal((await opaque('/refused')).type, 'opaque');
    assert.equal((await opaque('/refused')).type, 'opaque');
    for (const where of ['/allowed/1', '/allowed/2', '/allowed/2', '/allowed/3']) {
      assert.equal((await opaque(where)).type, 'opaque');
      await ask(page);
    }
    await opaque('/allowed/3');
    const { stats } = await ask(page);
    const counts = (path) => site.asked.filter((one) => one === path).length;
    assert.equal(counts('/refused'), 2);
    assert.deepEqual([counts('/allowed/2'), counts('/allowed/3')], [1, 1]);
    assert.ok(stats.bytes > 2_000_000 && stats.bytes < 3_500_000, `${stats.bytes}`);
  }));

test('users of one browser never see what was stored for another', () =>
  visit(async (page) => {
    site.answer = (request, response, pathname) => {
      if (pathname !== '/data/me') return false;
      response.writeHead(200, { 'cache-control': 'private, max-age=3600' });
      response.end(request.headers['x-user'] ?? 'nobody');
      return true;
    };
    const as = async (user) => (await get(page, '/data/me', { headers: { 'x-user': user } })).body;
    for (const user of ['ann', 'bob', 'ann', 'bob']) assert.equal(await as(user), user);
    assert.equal((await get(page, '/data/me')).body, 'nobody');
    assert.equal(site.asked.length, 3);
  }));

for (const way of ['by channel and journal', 'by the journal alone']) {
  test(`a purge in a page also drops a response that the worker is storing, ${way}`, () =>
    visit(async (page) => {
      if (way === 'by the journal alone') {
        site.before = 'self.BroadcastChannel = undefined;';
        site.version = '4';
        await page.evaluate(async () => {
          for (const one of await navigator.serviceWorker.getRegistrations())
            await one.unregister();
        });
        await open(page);
        site.asked.length = 0;
      }
      let finish;
      const isBegun = new Promise((resolve) => {
        site.answer = (_, response, pathname) => {
          if (pathname !== '/data/slow') return false;
          response.writeHead(200, { 'cache-control': 'public, max-age=3600' });
          response.write('half');
          finish = () => response.end('whole');
          resolve();
          return true;
        };
      });
      const first = get(page, '/data/slow');
      await isBegun;
      await page.evaluate(async () => {
        const cache = globalThis.http.createCache({ name: 'site' });
        await cache.purge({ url: '/data/slow' });
        await cache.close();
      });
      finish();
      assert.equal((await first).body, 'halfwhole');
      const { events } = await ask(page);
      const reasons = events.filter(([type]) => type === 'refused').map(([, reason]) => reason);
      assert.deepEqual(reasons, ['it was purged or outdated before it was stored']);
      await killWorkers(page);
      site.answer = undefined;
      assert.equal((await get(page, '/data/slow')).body, '/data/slow 2', 'asked for again');
    }));
}

test('a purge finds hundreds of responses that another tab has stored meanwhile', () =>
  visit(async (page, context) => {
    const other = await context.newPage();
    await Promise.all([page, other].map((one) => one.goto(`${site.url}/blank.html`)));
    const store = async (count) => {
      delete globalThis.BroadcastChannel;
      const { createCache } = await import('/node_modules/tidecache/http.js');
      globalThis.cache = createCache({ name: 'tabs' });
      return globalThis.cache.warm(
        Array.from({ length: count }, (_, at) => `/data/${count}/${at}`),
      );
    };
    assert.equal(await page.evaluate(store, 1), 1);
    // Store enough entries to make the cache compact its journal into a snapshot.
    assert.equal(await other.evaluate(store, 300), 300);
    assert.equal(await page.evaluate(() => globalThis.cache.purge({ prefix: '/data/' })), 301);
  }));

test('over the storage quota, responses are still served and entries are evicted', () =>
  visit(async (page, context) => {
    const client = await context.newCDPSession(page);
    const body = Buffer.alloc(400_000, 'x');
    site.answer = (_, response, pathname) => {
      if (!pathname.startsWith('/first/big')) return false;
      response.writeHead(200, { ...PUBLIC, 'content-type': 'text/plain' });
      response.end(body);
      return true;
    };
    const { usage } = await client.send('Storage.getUsageAndQuota', { origin: site.url });
    await client.send('Storage.overrideQuotaForOrigin', {
      origin: site.url,
      quotaSize: usage + 2_000_000,
    });
    let isQuota = false;
    for (let at = 0; at < 12; at++) {
      assert.equal((await get(page, `/first/big${at}`)).body.length, body.length);
      const { events, stats } = await ask(page);
      isQuota ||= events.some(([type]) => type === 'quota');
      assert.ok(stats.entries >= 1);
    }
    assert.ok(isQuota, 'the quota was reached');
    await client.send('Storage.overrideQuotaForOrigin', { origin: site.url });
  }));

const withoutDatabase =
  'Object.defineProperty(self, "indexedDB", { get() { throw new Error() } });';
test('without IndexedDB the records are read from the bodies', async () => {
  await visit(async (page) => {
    site.before = withoutDatabase;
    site.version = '3';
    await page.evaluate(async () => {
      for (const one of await navigator.serviceWorker.getRegistrations()) await one.unregister();
      for (const name of await caches.keys()) await caches.delete(name);
    });
    await open(page);
    const seen = await get(page, '/data/a');
    await ask(page);
    await killWorkers(page);
    site.isDown = true;
    await page.reload();
    await page.evaluate(() => globalThis.started);
    assert.equal((await get(page, '/data/a')).body, seen.body);
  });
});

test('records are rebuilt when IndexedDB is lost', () =>
  visit(async (page) => {
    const seen = await get(page, '/data/a');
    await ask(page);
    await killWorkers(page);
    await page.evaluate(async () => {
      for (const { name } of await indexedDB.databases()) {
        await new Promise((resolve) => {
          const request = indexedDB.deleteDatabase(name);
          request.onsuccess = request.onerror = request.onblocked = resolve;
        });
      }
    });
    await killWorkers(page);
    site.isDown = true;
    await page.reload();
    await page.evaluate(() => globalThis.started);
    assert.equal((await get(page, '/data/a')).body, seen.body);
  }));

test('the preload of a navigation is used', () =>
  visit(async (page) => {
    site.answer = (request, response, pathname) => {
      if (pathname !== '/network/page') return false;
      response.writeHead(200, { 'content-type': 'text/html' });
      response.end(`<p>${request.headers['service-worker-navigation-preload'] ?? 'none'}</p>`);
      return true;
    };
    await page.goto(`${site.url}/network/page`);
    assert.equal(await page.textContent('p'), 'true');
    assert.equal(site.asked.filter((one) => one === '/network/page').length, 1);
  }));
