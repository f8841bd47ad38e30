/** An engine whose rows are in a `Map`, for tests of several clients in virtual time. */
import { loadFresh } from '../../lib/package.mjs';

const { customEngine } = await loadFresh('engine.js');

/** The storage that the engines of several clients share. */
export class MapStorage {
  #rows = new Map();
  #versions = 0;

  /** Returns an engine. Each call first awaits `travel()`, which may delay it, or never resolve. */
  engine(travel = () => undefined) {
    const remote =
      (call) =>
      async (...args) => {
        await travel();
        return call(...args);
      };
    return customEngine({
      get: remote((keys) => keys.map((key) => this.#get(key))),
      set: remote((key, value, write) => this.#set(key, value, write)),
      delete: remote((key) => this.#get(key) !== undefined && this.#rows.delete(key)),
      clear: remote(() => this.#rows.clear()),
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
