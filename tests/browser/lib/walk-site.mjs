/**
 * A random walk through sign-ins, sign-outs, expired sessions, deployments, rollbacks and a second
 * tab. Each step is taken on a site with a generated worker, and on the same site without one.
 *
 * 1. Both show the same kind of page at the same path.
 * 2. Both show the same user. Only a page of an older version, or an offline one, is a guest's.
 *    Both get the same data from an API, which may have a route, with and without `setUser`.
 * 3. A tab gets all files of its page's version, for as long as it is open.
 * 4. Once the deployed version is installed, one reload of the only tab shows it.
 * 5. Once `setUser` has replaced a user, their data and URLs leave the device, also if the route
 *    is gone. Without `setUser`, a route still stores what is for everybody.
 * 6. A version that comes with other headers has them on its unchanged files too.
 */
import assert from 'node:assert/strict';

import { Random, told } from '../../lib/random.mjs';
import { until } from '../../lib/wait.mjs';
import { startSessionHost, Tab, VERSIONS } from './session-site.mjs';
import { placesWith } from './stored-texts.mjs';

/** The version whose worker has no routes. */
export const WITHOUT_ROUTES = 'v2';

const STEPS = [
  ...['signIn', 'signIn', 'signOut', 'expire', 'deploy', 'rollBack', 'secondTab'],
  ...['link', 'link', 'reload', 'catchUp', 'offline'],
];
/** These take several updates, so they are taken half as often. */
const LONG_STEPS = ['removeRoutes', 'changeHeaders'];
/** Headers that decide whether a script may run, each with the values that a host alternates. */
const POLICIES = {
  'content-security-policy': ["object-src 'none'", "base-uri 'self'"],
  'cross-origin-embedder-policy': ['require-corp', 'credentialless'],
  'cross-origin-resource-policy': ['same-origin', 'same-site'],
};
const PAGES = ['/', '/?source=pwa', '/about', '/about?page=2'];

/**
 * Makes a walk, and rejects at the first fault. `sites` has the builds with a worker and those
 * without. Each kind of step is taken `rounds` times or more, in a random order. The app calls
 * `setUser` only with `namesUsers`.
 */
export async function walkSite(t, browser, { sites, seed, rounds, namesUsers }) {
  const hosts = await Promise.all(sites.map((builds) => startSessionHost(t, builds.v1)));
  const tabs = [];
  for (const host of hosts) tabs.push(await Tab.first(t, browser, host));
  const random = new Random(seed);
  const walk = new Walk(random, sites, hosts, tabs, namesUsers);
  const left = [Array(rounds).fill(STEPS), Array(rounds / 2).fill(LONG_STEPS)].flat(2);
  const log = [];
  try {
    while (left.length > 0) {
      log.push(...left.splice(random.below(left.length), 1));
      await walk[log.at(-1)]();
      await walk.checkFiles();
    }
  } catch (error) {
    throw told(error, `SEED=${seed}, after ${log.join(', ')}`);
  }
}

class Walk {
  #random;
  #sites;
  #hosts;
  /** Each entry has a tab with the worker, and its twin without. */
  #pairs;
  #deployed = ['v1'];
  #user;
  #sessions = 0;
  #namesUsers;
  /** The user whom the app has last passed to `setUser`. */
  #named;

  constructor(random, sites, hosts, tabs, namesUsers) {
    this.#namesUsers = namesUsers;
    this.#random = random;
    this.#sites = sites;
    this.#hosts = hosts;
    this.#pairs = [tabs];
  }

  signIn() {
    this.#user = `user${++this.#sessions}`;
    return this.#go(`/auth/as?user=${this.#user}`);
  }

  signOut() {
    this.#user = undefined;
    return this.#go('/auth/as?user=');
  }

  async expire() {
    if (this.#user === undefined) await this.signIn();
    for (const host of this.#hosts) host.expired.add(this.#user);
    await this.link();
  }

  deploy() {
    this.#deployed.push(this.#random.pick(VERSIONS.filter((one) => one !== this.#version)));
    this.#publish();
  }

  async rollBack() {
    if (this.#deployed.length === 1) {
      this.deploy();
      await this.catchUp();
    }
    this.#deployed.pop();
    this.#publish();
  }

  async removeRoutes() {
    if (this.#version === WITHOUT_ROUTES) this.deploy();
    await this.catchUp();
    await this.signIn();
    if (!this.#namesUsers) await this.#checkPublicFile();
    await this.signIn();
    this.#deployed.push(WITHOUT_ROUTES);
    this.#publish();
    await this.catchUp();
    await this.signOut();
  }

  async changeHeaders() {
    // Only an installation looks at the headers, so none may be running.
    await this.catchUp();
    const name = this.#random.pick(Object.keys(POLICIES));
    const { headers } = this.#hosts[0];
    const value = POLICIES[name].find((one) => one !== headers?.[name]);
    for (const host of this.#hosts) host.headers = { ...headers, [name]: value };
    this.deploy();
    await this.catchUp();
    const read = async (name) => (await fetch('/fixed.js')).headers.get(name);
    assert.equal(await this.#pairs[0][0].page.evaluate(read, name), value);
  }

  async secondTab() {
    if (this.#pairs.length === 2) return this.#closeSecondTab();
    const pair = await Promise.all(this.#pairs[0].map((tab) => tab.another()));
    this.#pairs.push(pair);
    return this.#compare(await Promise.all(pair.map((tab) => tab.look())));
  }

  link() {
    return this.#go(this.#random.pick([...PAGES, '/admin']));
  }

  reload() {
    return this.#go();
  }

  async catchUp() {
    await this.#closeSecondTab();
    if (this.#hosts[0].expired.has(this.#user)) await this.signIn();
    await this.#go('/about');
    await this.#pairs[0][0].findUpdate(this.#version);
    assert.equal((await this.#go()).version, this.#version);
  }

  async offline() {
    const pair = this.#random.pick(this.#pairs);
    const url = this.#random.pick(PAGES);
    this.#hosts[0].isDown = true;
    const { title, user } = await pair[0].go(url);
    assert.deepEqual([title, user], ['app', 'guest']);
    await this.checkFiles();
    this.#hosts[0].isDown = false;
    await this.#go(url, pair);
  }

  async checkFiles() {
    for (const [tab] of this.#pairs) {
      const { title, version } = await tab.look();
      // A chunk loads only once, so some pages leave that for a later step.
      if (title === 'app' && this.#random.happens(0.5)) {
        const cache = this.#random.pick(['default', 'no-store']);
        assert.deepEqual(await tab.parts(cache), [version, version]);
      }
    }
  }

  get #version() {
    return this.#deployed.at(-1);
  }

  #publish() {
    this.#hosts.forEach((host, at) => (host.files = this.#sites[at][this.#version]));
  }

  async #closeSecondTab() {
    for (const { page } of this.#pairs.splice(1).flat()) await page.close();
  }

  async #go(url, pair = this.#random.pick(this.#pairs)) {
    const seen = this.#compare(await Promise.all(pair.map((tab) => tab.go(url))));
    if (seen.title === 'app') {
      const read = ({ page }) =>
        page.evaluate((namesUsers) => globalThis.app.orders(namesUsers), this.#namesUsers);
      assert.deepEqual(await read(pair[0]), await read(pair[1]));
      if (this.#namesUsers) await this.#checkErased(pair[0]);
    }
    return seen;
  }

  async #checkErased({ page }) {
    const last = this.#named;
    this.#named = this.#user;
    if (last === undefined || last === this.#user) return;
    // Both the data and the URL have the name with a dot.
    const isErased = async () => (await page.evaluate(placesWith, `${last}.`)).length === 0;
    await until(`the data of ${last} is erased`, isErased);
  }

  async #checkPublicFile() {
    const read = () =>
      this.#pairs[0][0].page.evaluate(async () => (await fetch('/api/terms')).json());
    await read();
    this.#hosts[0].isDown = true;
    assert.equal(await read(), 'terms');
    this.#hosts[0].isDown = false;
  }

  #compare([seen, bare]) {
    const isOlder = seen.version !== bare.version && VERSIONS.includes(seen.version);
    assert.deepEqual(seen, isOlder ? { ...bare, version: seen.version, user: 'guest' } : bare);
    return seen;
  }
}
