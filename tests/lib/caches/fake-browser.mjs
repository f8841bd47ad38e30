/**
 * A fake browser for Node tests of `tidecache/http`: Cache Storage with a quota, and a
 * `BroadcastChannel`. There is no IndexedDB, so records are read from the stored responses.
 */

/**
 * The storage of one origin, which all its contexts share. Call `install` before creating caches.
 */
export class Browser {
  #caches = new Map();
  #ends = new Set();
  quota;

  constructor(quota = Infinity) {
    this.quota = quota;
  }

  /** Replaces the platform's globals, until the process ends or another `Browser` is installed. */
  install() {
    const estimate = async () => ({ quota: this.quota, usage: this.bytes() });
    const made = { location: new URL('http://origin.test/'), caches: this.#storage() };
    const BroadcastChannel = this.#channel();
    const navigator = { storage: { estimate } };
    for (const [name, value] of Object.entries({ ...made, BroadcastChannel, navigator })) {
      Object.defineProperty(globalThis, name, { value, configurable: true });
    }
    return this;
  }

  /** Returns the total size of the bodies in the cache `name`, or in all caches. */
  bytes(name) {
    const caches = name === undefined ? [...this.#caches.values()] : [this.#caches.get(name)];
    const bodies = caches.flatMap((cache) => [...(cache?.values() ?? [])]);
    return bodies.reduce((sum, { body }) => sum + body.size, 0);
  }

  /** Returns the number of responses in the cache `name`. */
  count(name) {
    return this.#caches.get(name)?.size ?? 0;
  }

  #storage() {
    return {
      keys: async () => [...this.#caches.keys()],
      has: async (name) => this.#caches.has(name),
      delete: async (name) => this.#caches.delete(name),
      match: async (request, { cacheName }) => {
        const held = this.#caches.get(cacheName);
        return held && this.#cache(held).match(request);
      },
      open: async (name) => {
        const held = this.#caches.get(name) ?? new Map();
        this.#caches.set(name, held);
        return this.#cache(held);
      },
    };
  }

  #cache(held) {
    const urlOf = (request) => new URL(request.url ?? request, 'http://origin.test').href;
    return {
      keys: async () => [...held].map(([url, { asked }]) => new Request(url, { headers: asked })),
      match: async (request) => {
        const { body, headers } = held.get(urlOf(request)) ?? {};
        return body && new Response(body, { headers });
      },
      delete: async (request) => held.delete(urlOf(request)),
      put: async (request, response) => {
        const { headers } = response;
        const body = await response.blob();
        const before = held.get(urlOf(request))?.body.size ?? 0;
        if (this.bytes() - before + body.size > this.quota) {
          throw new DOMException('there is no room', 'QuotaExceededError');
        }
        held.set(urlOf(request), { body, headers, asked: request.headers });
      },
    };
  }

  #channel() {
    const ends = this.#ends;
    return class {
      constructor(name) {
        this.name = name;
        ends.add(this);
      }

      postMessage(message) {
        const others = [...ends].filter((end) => end !== this && end.name === this.name);
        for (const other of others) {
          const data = structuredClone(message);
          setImmediate(() => other.onmessage?.({ data }));
        }
      }

      close() {
        ends.delete(this);
      }
    };
  }
}
