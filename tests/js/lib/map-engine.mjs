/** An engine whose rows are in a `Map`, for tests of several clients in virtual time. */
import { loadFresh } from '../../lib/package.mjs';

const { customEngine } = await loadFresh('engine.js');

/** The storage that the engines of several clients share. */
export class MapStorage {
  #rows = new Map();
  #versions = 0;

  /** Returns an engine. Each call first awaits `travel(method)`, which may delay or fail it. */
  engine(travel = () => undefined) {
    const remote =
      (method, call) =>
      async (...args) => {
        await travel(method);
        return call(...args);
      };
    return customEngine({
      get: remote('get', (keys) => keys.map((key) => this.#get(key))),
      set: remote('set', (key, value, write) => this.#set(key, value, write)),
      delete: remote('delete', (key) => this.#get(key) !== undefined && this.#rows.delete(key)),
      clear: remote('clear', () => this.#rows.clear()),
    });
  }

  #get(key) {
    const { value, version, endsAt = 0 } = this.#rows.get(key) ?? {};
    return endsAt > Date.now() ? { value, version, ttl: endsAt - Date.now() } : undefined;
  }

  #set(key, value, { ttl, ifAbsent, ifVersion, deadline }) {
    const row = this.#get(key);
    const isAllowed = ifAbsent ? !row : ifVersion === undefined || row?.version === ifVersion;
    if (!isAllowed || Date.now() >= deadline) return undefined;
    const version = String(++this.#versions);
    this.#rows.set(key, { value, version, endsAt: Date.now() + ttl });
    return version;
  }
}
