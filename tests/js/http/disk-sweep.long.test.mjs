/** The files of `tidecache/http` when any one call of the disk fails, or the process dies there. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { forSeeds } from '../../lib/random.mjs';
import { elapse } from '../../lib/time/virtual-time.mjs';
import { newFolder, removeFolder, sweepDisk } from '../lib/disk-sweep.mjs';

const { CacheOnly, createCache } = await load('tidecache/http');

const USERS = ['ada', 'alan'];
/** The sizes of the pages. A body above 64 kB is streamed from its file. */
const SIZES = { a: 100, b: 2_000, c: 150_000, d: 300 };
const PAGES = Object.keys(SIZES);
/** All responses, such as `ada c`. Only six of them fit. */
const ALL = USERS.flatMap((user) => PAGES.map((page) => `${user} ${page}`));
const MAX_ENTRIES = 6;
/** The steps of the first seed. Others draw theirs from these. */
const STEPS = [
  ['get', 'ada c'],
  ['reload', 'ada a'],
  ['revalidate', 'ada b'],
  ['post', 'alan b'],
  ['get', 'alan c'],
  ['purgeUrl', 'ada a'],
  ['together', 'ada a'],
  ['purgeTag', 'ada c'],
  ['get', 'ada b'],
  ['clearPartition', 'alan a'],
  ['get', 'alan a'],
  ['clear', 'ada a'],
  ['get', 'ada d'],
];
/** A cache tries to open its files again after five seconds. */
const REOPEN_MS = 6_000;

const userOf = (name) => name.slice(0, -2);
const pageOf = (name) => name.at(-1);
const urlOf = (name) => `https://origin.test/${pageOf(name)}`;
const tagOf = (name) => (pageOf(name) < 'c' ? 'first' : 'second');
const bodyOf = (name, version) => ''.padEnd(SIZES[pageOf(name)], `${name} ${version};`);
const allLike = (partOf, name) => ALL.filter((one) => partOf(one) === partOf(name));
const firstVersions = () => Object.fromEntries(PAGES.map((page) => [page, 0]));

/** Returns a cache in front of an origin whose pages have these versions. */
function open(directory, versions, maxEntries = MAX_ENTRIES) {
  const errors = [];
  const cache = createCache({
    storage: { directory },
    maxEntries,
    partition: (request) => request.headers.get('x-user'),
    on: ({ type, reason }) => ['error', 'quota'].includes(type) && errors.push(reason),
  });
  const origin = async (input, init) => {
    const { url, method, headers: asked } = new Request(input, init);
    const name = `${asked.get('x-user')} ${pageOf(url)}`;
    if (method === 'POST') versions[pageOf(name)]++;
    const version = versions[pageOf(name)];
    const etag = `"${version}"`;
    const headers = { etag, 'cache-control': 'max-age=600', 'cache-tag': tagOf(name) };
    return asked.get('if-none-match') === etag
      ? new Response(null, { status: 304, headers })
      : new Response(bodyOf(name, version), { headers });
  };
  const by = (fetch) => (name, init) =>
    fetch(urlOf(name), { headers: { 'x-user': userOf(name) }, ...init });
  const [send, find] = [cache.fetch(origin), cache.fetch(origin, new CacheOnly())].map(by);
  return { cache, errors, send, find };
}

/** Resolves with the folder of a full cache. */
async function prepare() {
  const folder = newFolder();
  const { cache, send } = open(folder, firstVersions());
  for (const name of ALL.slice(0, MAX_ENTRIES)) await (await send(name)).text();
  await cache.close();
  return folder;
}

/** A cache on a failing disk, and its model. */
class Run {
  #trial;
  #subject;
  #versions = firstVersions();
  /** The oldest version of each response that may be served: by this process, and by the next. */
  #oldest = { now: {}, later: {} };
  #failedPurges = [];
  /** The files before the current step, and the responses that it requests or removes. */
  #step;

  constructor(trial) {
    this.#trial = trial;
    this.#subject = open(trial.folder, this.#versions);
  }

  async play(steps) {
    const trial = this.#trial;
    for (const [kind, name] of steps) {
      if (this.#step?.before) removeFolder(this.#step.before);
      const before = trial.fault.isKill ? newFolder(trial.folder) : undefined;
      this.#step = { before, requested: [], removed: [] };
      await this[kind](name);
      await this.#subject.cache.settled();
      if (trial.hasFailed) {
        const isRecent = trial.stepsLeft > 0 && trial.stepsLeft !== Infinity;
        if (isRecent || kind === 'clearPartition') await this.#restart();
        if (--trial.stepsLeft === 0) await this.#recover();
      }
    }
    if (trial.stepsLeft !== Infinity && !trial.isHealed) await this.#recover();
    await this.#subject.cache.close();
    await this.#restart();
  }

  /** Checks that a kill has lost only what its step would have removed or evicted. */
  async checkKill() {
    const { before, requested, removed } = this.#step;
    const { found: had } = await this.#restart(before, {});
    const { found, errors } = await this.#restart();
    const lost = had.filter((name) => !found.includes(name) && !removed.includes(name));
    const added = requested.filter((name) => !had.includes(name));
    // Concurrent requests may evict any response, and then store it again.
    assert.ok(lost.length <= added.length || requested.length > 1, `a kill loses ${lost}`);
    assert.deepEqual(errors, []);
  }

  /** Starts a cache on a copy of the files. Resolves with the responses that it has. */
  async #restart(folder = this.#trial.folder, oldest = this.#oldest.later) {
    const copy = newFolder(folder);
    const next = open(copy, this.#versions, ALL.length);
    const found = [];
    for (const name of ALL) {
      const response = await next.find(name);
      if (response.status === 200) {
        found.push(name);
        await checkResponse(next, name, response, oldest);
      }
    }
    await next.cache.close();
    const home = path.join(copy, encodeURIComponent('tidecache/default'));
    assert.deepEqual(readdirSync(home).sort(), ['bodies', 'journal.ndjson']);
    assert.equal(readdirSync(path.join(home, 'bodies')).length, found.length, 'bodies are left');
    removeFolder(copy);
    return { found, errors: next.errors };
  }

  async #recover() {
    this.#trial.isHealed = true;
    await elapse(REOPEN_MS);
    for (const [names, call] of this.#failedPurges.splice(0)) await this.#purge(names, call);
    assert.equal(this.#failedPurges.length, 0, 'a purge still rejects after the fault');
    // The first request makes the cache open its files again.
    for (let at = 0; at < 2; at++) {
      await this.get('ada d', { cache: 'reload' });
      await this.#subject.cache.settled();
    }
    assert.match(await this.get('ada d'), /; *hit/, 'there are no hits after the fault');
    const { found } = await this.#restart();
    // The next start after a deletion may be that of another release.
    const isKept = found.includes('ada d') || this.#trial.fault.deletesFolder;
    assert.ok(isKept, 'nothing is stored after the fault');
  }

  #outdate(names, ...whens) {
    for (const name of names) {
      for (const when of whens) this.#oldest[when][name] = this.#versions[pageOf(name)];
    }
  }

  async #purge(names, call) {
    this.#step.removed = names;
    for (const page of PAGES) this.#versions[page]++;
    try {
      await call(this.#subject.cache);
      this.#outdate(names, 'now', 'later');
    } catch (error) {
      assert.equal(error.code, 'ERR_CACHE_STORAGE');
      this.#failedPurges.push([names, call]);
    }
  }

  /** Resolves with the `Cache-Status`. */
  async get(name, init) {
    this.#step.requested.push(name);
    const response = await this.#subject.send(name, init);
    await checkResponse(this.#subject, name, response, this.#oldest.now);
    return response.headers.get('cache-status');
  }

  together() {
    return Promise.all(ALL.map((name) => this.get(name)));
  }

  reload(name) {
    this.#versions[pageOf(name)]++;
    return this.get(name, { cache: 'reload' });
  }

  revalidate(name) {
    return this.get(name, { cache: 'no-cache' });
  }

  async post(name) {
    const { cache, errors, send } = this.#subject;
    const [names, errorsBefore] = [allLike(pageOf, name), errors.length];
    this.#step.removed = names;
    await (await send(name, { method: 'POST' })).text();
    this.#outdate(names, 'now');
    await cache.settled();
    // docs/http/storage.md: a restart may undo a removal that has failed.
    if (errors.length === errorsBefore) this.#outdate(names, 'later');
  }

  purgeUrl(name) {
    return this.#purge(allLike(pageOf, name), (cache) => cache.purge({ url: urlOf(name) }));
  }

  purgeTag(name) {
    return this.#purge(allLike(tagOf, name), (cache) => cache.purge({ tag: tagOf(name) }));
  }

  clearPartition(name) {
    return this.#purge(allLike(userOf, name), (cache) => cache.clearPartition(userOf(name)));
  }

  clear() {
    return this.#purge(ALL, (cache) => cache.clear());
  }
}

async function checkResponse({ errors }, name, response, oldest) {
  const version = Number(JSON.parse(response.headers.get('etag')));
  assert.ok(version >= (oldest[name] ?? 0), `${name} was removed, and is served`);
  const errorsBefore = errors.length;
  const body = await response.text().catch(() => undefined);
  if (body === undefined) {
    // Once a body has begun, it is too late to ask the origin.
    assert.ok(errors.length > errorsBefore, `${name} breaks off without an error event`);
  } else {
    assert.ok(body === bodyOf(name, version), `the body of ${name} is torn or foreign`);
  }
}

test('directory: whichever call of the disk fails, responses are right, and hits return', () =>
  forSeeds(1, async (random, seed) => {
    const drawStep = () => [random.pick(STEPS)[0], random.pick(ALL)];
    const steps = seed === 1 ? STEPS : STEPS.map(drawStep);
    await sweepDisk(random, await prepare(), (trial) => {
      const run = new Run(trial);
      return Promise.race([run.play(steps), trial.disk.died.then(() => run.checkKill())]);
    });
  }));
