/** A response cache on a device of faults.mjs, for tests in virtual time. */
import { readdirSync } from 'node:fs';
import path from 'node:path';

import { load } from '../../lib/package.mjs';
import { elapse } from '../../lib/time/virtual-time.mjs';

const { CacheFirst, CacheOnly, createCache, HttpSemantics, NetworkFirst } =
  await load('tidecache/http');

export const ORIGIN = 'http://origin.test/';
export const STORE = 'tidecache/app/default';
const FIELDS = { 'cache-control': 'max-age=600', etag: '"e"' };

/** Returns the folder of the responses on a device of the kind `'files'`. */
export const folderOf = ({ storage }) =>
  path.join(storage.directory, encodeURIComponent('app/default'));

/** Returns how many bodies a device has. */
export const bodiesOn = (device) =>
  device.browser?.count(STORE) ?? readdirSync(path.join(folderOf(device), 'bodies')).length;

/** Returns a response that may be stored. */
export const page = (body, fields, status = 200) =>
  new Response(body, { status, headers: { ...FIELDS, ...fields } });

/** One tab, worker or process. */
export class Tab {
  #events = [];

  constructor({ storage }, options) {
    const on = (event) => this.#events.push(event);
    this.cache = createCache({ name: 'app', storage, on, ...options });
  }

  /** Returns the reasons of all events of a type. */
  told(type) {
    return this.#events.filter((event) => event.type === type).map(({ reason }) => reason);
  }

  get entries() {
    return this.cache.stats().entries;
  }

  /** Resolves with the response. `answer` is the origin. */
  send(name, answer, init, Strategy = HttpSemantics) {
    return this.cache.fetch(async () => answer(), new Strategy())(ORIGIN + name, init);
  }

  /** Resolves with the body, from the cache if it is there. */
  async get(name, answer = () => page(name)) {
    return (await this.send(name, answer, {}, CacheFirst)).text();
  }

  /** Downloads a response, and waits until the cache has dealt with it. */
  async store(name, body = name, fields = {}) {
    await (await this.send(name, () => page(body, fields), {}, NetworkFirst)).arrayBuffer();
    await this.cache.settled();
    await elapse(1);
    return this;
  }

  /** Revalidates a response. Its 304 has these fields, and comes when `meanwhile` has ended. */
  async renew(name, fields, meanwhile) {
    const answer = async () => {
      await meanwhile?.();
      return page(null, fields, 304);
    };
    await (await this.send(name, answer, { cache: 'no-cache' })).text();
    await this.cache.settled();
    await elapse(1);
  }

  /** Resolves with the stored body, if any. */
  async held(name) {
    const response = await this.send(name, undefined, {}, CacheOnly);
    return response.ok ? response.text() : undefined;
  }

  /** Resolves with a stored field, if any. That needs no body. */
  async field(name, field = 'etag') {
    const { headers } = await this.send(name, undefined, { method: 'HEAD' }, CacheOnly);
    return headers.get(field) ?? undefined;
  }

  purge(name) {
    return this.cache.purge({ url: ORIGIN + name });
  }
}

/** Injects a fault into the next call of each of these names. */
export function breakOnce(device, fates) {
  const left = new Map(Object.entries(fates));
  device.decide = (name) => {
    const fate = left.get(name);
    left.delete(name);
    return fate;
  };
}
