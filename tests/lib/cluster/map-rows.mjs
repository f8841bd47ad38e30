/**
 * An in-memory backend for `customEngine` that several clients share, for tests in virtual time.
 */
export class MapRows {
  #rows = new Map();
  #versions = 0;

  /**
   * Returns a driver. Each call first awaits `travel(method)`, which may delay or fail it. If that
   * gives a function, the answer waits for it.
   */
  driver(travel = () => undefined) {
    const remote =
      (method, call) =>
      async (...args) => {
        const travelBack = await travel(method);
        const answer = call(...args);
        if (typeof travelBack === 'function') await travelBack();
        return answer;
      };
    return {
      get: remote('get', (keys) => keys.map((key) => this.#get(key))),
      set: remote('set', (key, value, write) => this.#set(key, value, write)),
      delete: remote('delete', (key) => this.#get(key) !== undefined && this.#rows.delete(key)),
      clear: remote('clear', () => this.#rows.clear()),
    };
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
