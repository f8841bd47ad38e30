/**
 * Random sequences of deployments and of what users do meanwhile, with the worker that the plugin
 * writes and with that of the guide. `cargo xtask soak deploy` runs many, also in Firefox.
 *
 * 1. A tab whose page came from the precache gets all files of that version, online and offline.
 * 2. When a tab accepts an update, each tab reloads; one that stays can do so later.
 * 3. With the network and a whole deployment, two reloads at most give a working app.
 * 4. The last deployment installs, works offline, and leaves no file of another version.
 *
 * Until the last deployment the file without a hash is exempt in two cases: if the worker cannot
 * tell a lagging host from a change on purpose, and if the page is from the network because the
 * worker has lost its own.
 *
 * Browsers also look for updates by themselves. So no step assumes which version is active: a check
 * asks the worker.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';

import { startChromium, startFirefox } from '../lib/browsers/browsers.mjs';
import { Random, told } from '../lib/random.mjs';
import { until } from '../lib/wait.mjs';
import { BASE, buildVersions, DOUBT, startHost, VERSIONS } from './lib/deployed-app.mjs';

const IS_SOAK = process.env.SEQUENCES !== undefined;
const SEQUENCES = Number(process.env.SEQUENCES ?? 1);
const FIRST_SEED = Number(process.env.SEED ?? 1);
const STEPS = IS_SOAK ? 30 : 12;
const TABS_MOST = 3;

const BROWSERS = {
  Chromium: {
    start: startChromium,
    newProfile: (browser) => browser.newContext(),
    async stopWorkers(page) {
      const session = await page.context().newCDPSession(page);
      await session.send('ServiceWorker.enable');
      await session.send('ServiceWorker.stopAllWorkers');
      await session.detach();
    },
  },
  // Firefox has no command to stop a worker, so a short idle timeout stops them instead.
  Firefox: {
    start: () => startFirefox({ 'dom.serviceWorkers.idle_timeout': 50 }),
    newProfile: (browser) => browser.createBrowserContext(),
    stopWorkers() {},
  },
};

/** Runs in a tab. Returns where its page came from, and the version of each file that it gets. */
async function readTab() {
  if (document.readyState !== 'complete') return undefined;
  const { app, firstController } = globalThis;
  const files = [document.title, app?.version];
  for (const load of ['lazy', 'data']) files.push(await app?.[load]().catch(String));
  const [{ workerStart }] = performance.getEntriesByType('navigation');
  const isOfWorker = Boolean(firstController) && workerStart > 0;
  const worker = isOfWorker
    ? await new Promise((resolve) => {
        const { port1, port2 } = new MessageChannel();
        port1.onmessage = ({ data }) => resolve(data);
        firstController.onstatechange = () => firstController.state === 'redundant' && resolve();
        firstController.onstatechange();
        firstController.postMessage('version', [port2]);
      })
    : undefined;
  const isSame = isOfWorker && navigator.serviceWorker.controller === firstController;
  return { files, worker: isSame ? worker : undefined };
}

/**
 * Runs in the observer page. Returns the version of each worker, or `undefined` for one that ended.
 */
async function readWorkers(scope) {
  const registration = await navigator.serviceWorker.getRegistration(scope);
  const found = {};
  for (const place of ['installing', 'waiting', 'active']) {
    const worker = registration?.[place];
    if (!worker) continue;
    found[place] = await new Promise((resolve) => {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = ({ data }) => resolve(data);
      worker.onstatechange = () => resolve();
      worker.postMessage('version', [port2]);
    });
    if (found[place] === undefined) return undefined;
  }
  return found;
}

/** Runs in the observer. Returns the precached texts; the responses of routes have made-up URLs. */
async function readPrecached() {
  const texts = [];
  for (const name of await caches.keys()) {
    const cache = await caches.open(name);
    for (const request of await cache.keys()) {
      if (!request.url.includes('/.tidecache/'))
        texts.push(await (await cache.match(request)).text());
    }
  }
  return texts;
}

/** Simulates one user of one host. `sequence` picks random methods of this class as its steps. */
class Visit {
  log = [];
  #tabs = [];
  /** The versions whose worker has lost cached files and still exists. */
  #damaged = new Set();
  #deployed;
  #isLast = false;

  constructor(parts) {
    Object.assign(this, parts);
  }

  async sequence() {
    const anyTime = ['open', 'open', 'close', 'accept', 'accept', 'stay', 'stop', 'deleteCaches'];
    const steps = [
      ...anyTime,
      ...['deploy', 'deploy', 'deployHalf', 'deployLagging', 'deploySlowly', 'update'],
      ...['reload', 'lazy', 'lazy', 'offline', 'recover', 'recover', 'reset'],
    ];
    this.during = () => this.#step(this.chance.pick(anyTime));
    this.#put(VERSIONS[0]);
    await this.open(BASE);
    await until('the first version is active', async () => (await this.#states()).active);
    await this.#settle();
    for (let count = 0; count < STEPS; count += 1) {
      await this.#step(this.chance.pick(steps));
      await this.#settle();
    }
    await this.#step('recover');
    await this.#step('finish');
  }

  async #step(name) {
    this.log.push(name);
    await this[name]();
  }

  #note(what) {
    this.log.push(`${this.log.pop()}(${what})`);
  }

  /**
   * Deploys a version, except for the files for which `isLate` is true. An older version is a
   * rollback.
   */
  #put(version, isLate = () => false) {
    const { builds, host } = this;
    const late = [...builds[version].keys()].filter((name) => name !== 'sw.js' && isLate(name));
    const before = host.files;
    host.files = new Map(builds[version]);
    for (const name of late) {
      if (before.has(name)) host.files.set(name, before.get(name));
      else host.files.delete(name);
    }
    this.#deployed = version;
    if (this.log.length > 0) this.#note([version, ...late].join(' without '));
  }

  #other() {
    return this.chance.pick(VERSIONS.filter((version) => version !== this.#deployed));
  }

  async deploy() {
    this.#put(this.#other());
    await this.update();
  }

  async deployHalf() {
    this.#put(this.#other(), () => this.chance.happens(0.3));
    await this.update();
  }

  /** Deploys while a CDN still serves the old content of a file without a hash in its name. */
  async deployLagging() {
    const late = this.chance.pick(['index.html', 'data.json']);
    this.#put(this.#other(), (name) => name === late);
    await this.update();
  }

  /** Deploys, and runs another step while the installation waits for a slow file. */
  async deploySlowly() {
    const { host } = this;
    let release;
    const released = new Promise((resolve) => (release = resolve));
    this.#put(this.#other());
    const slow = [...host.files.keys()].find((name) => name.startsWith('assets/lazy'));
    const asked = new Promise((resolve) => {
      host.hold = (name) => name === slow && (resolve(), released);
    });
    // In Firefox, `update` only resolves when the installation has ended.
    const isOver = async () => !(await this.#states()).installing;
    const ended = this.update().then(() => until('the installation has ended', isOver));
    await Promise.race([asked, ended]);
    if (!(await isOver())) await this.during();
    host.hold = undefined;
    release();
    await ended;
  }

  async update() {
    await this.observer.evaluate(async (scope) => {
      await (await navigator.serviceWorker.getRegistration(scope))?.update().catch(() => {});
    }, BASE);
  }

  async open(address = BASE + this.chance.pick(['', '', '?source=pwa', 'deep/link'])) {
    if (this.#tabs.length === TABS_MOST) await this.#tabs.shift().page.close();
    const tab = { page: await this.profile.newPage(), address };
    this.#tabs.push(tab);
    if (this.log.length > 0) this.#note(address);
    await this.#load(tab, () => tab.page.goto(this.host.url + address));
    return tab;
  }

  async close() {
    const [tab] = this.#tabs.splice(this.chance.below(this.#tabs.length), 1);
    await tab?.page.close();
  }

  async reload(tab = this.chance.pick(this.#tabs)) {
    if (tab !== undefined) await this.#load(tab, () => tab.page.reload());
  }

  /**
   * Loads a page. That may only fail offline without an intact version, and then closes the tab.
   */
  async #load(tab, go) {
    const isPromised = (await this.#states()).active && this.#damaged.size === 0;
    try {
      await go();
    } catch (error) {
      if (isPromised || !this.host.isDown) throw error;
      this.#tabs = this.#tabs.filter((one) => one !== tab);
      await tab.page.close();
      return;
    }
    if (isPromised && this.#isPrecached(tab)) {
      const shown = await tab.page.evaluate(() => [document.title, globalThis.app?.version]);
      assert.equal(shown[1], shown[0], 'the precached page has its script');
    }
  }

  /** Whether the tab's URL is always served from the precache. */
  #isPrecached({ address }) {
    return this.worker === 'generated' || address === BASE;
  }

  async lazy() {
    for (const tab of this.#tabs) await this.#check(tab);
  }

  /** Returns the versions of the files that a tab gets, and checks rule 1. */
  async #check(tab) {
    const { files, worker } = await this.#inTab(tab, 'the tab has loaded', readTab);
    const isDamaged = tab.isDamaged || this.#damaged.has(worker);
    if (!this.#isLast && (files[3] === DOUBT || (isDamaged && VERSIONS.includes(files[3])))) {
      files[3] = files[0];
    }
    if (worker !== undefined && this.#isPrecached(tab) && !isDamaged) {
      const what = `page, script, chunk and data at ${tab.address} under the worker of ${worker}`;
      assert.deepEqual(files, Array(4).fill(worker), what);
    }
    return files;
  }

  /** Waits until `read` returns a result in the tab, which may be reloading. */
  #inTab({ page }, what, read) {
    const isReloading = (error) => /context|navigat|realm|frame/i.test(error.message);
    return until(what, () =>
      page.evaluate(read).catch((error) => assert.ok(isReloading(error), error)),
    );
  }

  /** A tab accepts the waiting version. With `stays`, its user cancels the reload at first. */
  async accept(stays = false) {
    const { active, waiting } = await this.#states();
    const asked = [];
    for (const tab of active && waiting ? this.#tabs : []) {
      const isControlled = () => Boolean(globalThis.app && navigator.serviceWorker.controller);
      if (await tab.page.evaluate(isControlled)) asked.push(tab);
    }
    const tab = this.chance.pick(asked);
    if (tab === undefined) return;
    this.#note(`${asked.length} tabs`);
    const isAsked = async () => {
      const { waiting } = await navigator.serviceWorker.ready;
      return (globalThis.isOld = waiting?.state === 'installed' && 'apply' in globalThis);
    };
    for (const one of asked) await this.#inTab(one, 'the tab is asked', isAsked);
    const apply = () => tab.page.evaluate(() => void setTimeout(globalThis.apply));
    if (stays) {
      await tab.page.evaluate(() => (globalThis.staysOnce = true));
      await apply();
      await this.#inTab(tab, 'the reload is cancelled', () => !globalThis.staysOnce);
    }
    await apply();
    const isNew = () => !globalThis.isOld && document.readyState === 'complete';
    for (const one of asked) await this.#inTab(one, 'the tab has reloaded', isNew);
  }

  stay() {
    return this.accept(true);
  }

  stop() {
    return this.driver.stopWorkers(this.observer);
  }

  offline() {
    this.host.isDown = true;
  }

  /** Deletes all caches, but leaves the workers registered. */
  async deleteCaches() {
    await this.observer.evaluate(async () => {
      for (const name of await caches.keys()) await caches.delete(name);
    });
    for (const version of Object.values(await this.#workers())) this.#damaged.add(version);
    for (const tab of this.#tabs) tab.isDamaged = true;
  }

  /**
   * Acts like a "repair the app" button: unregisters the worker, deletes the caches and reopens.
   */
  async reset() {
    await this.observer.evaluate(async (scope) => {
      await (await navigator.serviceWorker.getRegistration(scope))?.unregister();
    }, BASE);
    await this.deleteCaches();
    for (const { page } of this.#tabs.splice(0)) await page.close();
    await this.open(BASE);
  }

  /** Restores the network, completes the deployment, and checks rule 3. */
  async recover() {
    this.host.isDown = false;
    this.#put(this.#deployed);
    const tab = await this.open(BASE);
    const works = (files) => VERSIONS.includes(files[0]) && new Set(files).size === 1;
    let files = await this.#check(tab);
    for (let reloads = 0; reloads < 2 && !works(files); reloads += 1) {
      await this.#settle();
      await this.reload(tab);
      files = await this.#check(tab);
    }
    assert.ok(works(files), `after two reloads the tab has ${files.join(', ')}`);
  }

  /** Deploys a version that no current worker has, and checks rule 4. */
  async finish() {
    await this.update();
    await this.#settle();
    const held = Object.values(await this.#workers());
    const last = VERSIONS.find((version) => !held.includes(version));
    this.#put(last);
    await until(`${last} is installed`, async () => {
      // If the first installation failed, there is no registration to update.
      await ((await this.#states()).active ? this.update() : this.reload());
      await this.#settle();
      return Object.values(await this.#workers()).includes(last);
    });
    await this.accept();
    this.#isLast = true;
    for (const { page } of this.#tabs.splice(0)) await page.close();
    await until(`${last} is active`, async () => !(await this.#states()).waiting);
    await this.#settle();
    this.offline();
    await this.stop();
    for (const address of [BASE, `${BASE}?source=pwa`]) {
      assert.deepEqual(await this.#check(await this.open(address)), Array(4).fill(last));
    }
    const stored = (await this.observer.evaluate(readPrecached)).join().match(/version-\d/g);
    assert.deepEqual([...new Set(stored)], [last], 'the versions of the precached files');
  }

  #states() {
    return this.observer.evaluate(async (scope) => {
      const { installing, waiting, active } =
        (await navigator.serviceWorker.getRegistration(scope)) ?? {};
      return { installing: installing?.state, waiting: waiting?.state, active: active?.state };
    }, BASE);
  }

  #workers() {
    return until('the workers have answered', () => this.observer.evaluate(readWorkers, BASE));
  }

  /** Waits until no worker is installing or activating. */
  async #settle() {
    await until('the workers are at rest', async () => {
      const { installing, waiting, active } = await this.#states();
      return !installing && (active === undefined ? !waiting : active === 'activated');
    });
    if (this.#damaged.size > 0) {
      const held = Object.values(await this.#workers());
      this.#damaged = new Set([...this.#damaged].filter((version) => held.includes(version)));
    }
  }
}

async function runSequence(seed, { browser, driver, worker, builds }) {
  const chance = new Random(seed);
  const habits = {
    vary: chance.pick([undefined, 'Origin', 'Accept', 'Accept-Encoding, Cookie']),
    fallsBack: chance.happens(0.5),
    rewrites: chance.happens(0.5),
    maxAge: chance.pick([0, 31_536_000]),
  };
  const host = await startHost(habits);
  const profile = await driver.newProfile(browser);
  const observer = await profile.newPage();
  const visit = new Visit({ builds, chance, driver, host, observer, profile, worker });
  try {
    await observer.goto(host.url);
    await visit.sequence();
  } catch (error) {
    console.log(`# ${JSON.stringify(habits)}: ${visit.log.join(', ')}`);
    throw told(error, `SEED=${seed}, at ${visit.log.at(-1)}`);
  } finally {
    await profile.close();
    host.close();
  }
}

const built = {};

for (const name of IS_SOAK ? Object.keys(BROWSERS) : ['Chromium']) {
  describe(name, () => {
    const driver = BROWSERS[name];
    let started;
    after(async () => (await started)?.close());
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEQUENCES; seed += 1) {
      for (const worker of ['generated', 'guide']) {
        test(`${name}, worker ${worker}, SEED=${seed}: the app survives its deployments`, async () => {
          const browser = await (started ??= driver.start());
          const builds = await (built[worker] ??= buildVersions(worker));
          await runSequence(seed, { browser, driver, worker, builds });
        });
      }
    }
  });
}
