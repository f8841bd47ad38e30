/** Migrates to new nodes under load, as docs/nodes/quorum-cluster.md and production.md describe. */
import assert from 'node:assert/strict';
import test, { after } from 'node:test';

import { WebSocket } from 'ws';

import { PATIENT, newCache } from '../lib/cluster/patient-caches.mjs';
import { Native } from '../lib/servers/native.mjs';
import { until } from '../lib/wait.mjs';

const CLIENTS = 3;
/** The number of keys that each client writes. It reads the keys of all clients. */
const KEYS = 2;

const [OLD, NEW] = await Promise.all([startSet(1, 'abc'), startSet(2, 'defg')]);

/**
 * Starts a set of nodes and resolves with the options of its clients.
 * @param {number} epoch
 * @param {string} letters the ids
 */
async function startSet(epoch, letters) {
  const ids = [...letters];
  const all = ['--epoch', String(epoch), '--nodes', ids.join(), ...PATIENT];
  const nodes = ids.map(async (id) => {
    const native = await Native.start({ resp: 'off', flags: ['--id', id, ...all] });
    return { id, address: native.ws, native };
  });
  const started = await Promise.all(nodes);
  return {
    options: { epoch, nodes: started.map(({ id, address }) => ({ id, address })) },
    end: () => Promise.all(started.map(({ native }) => native.end())),
  };
}

after(() => Promise.all([OLD.end(), NEW.end()]));

/**
 * Resolves with a connected client of a set.
 * @param {import('node:test').TestContext} t
 * @param {typeof OLD} set
 */
async function connect(t, set) {
  const cache = newCache({ ...set.options, WebSocket });
  t.after(() => cache.close());
  await cache.connect();
  return cache;
}

/**
 * Clients that keep incrementing numbers in a fake database, and reading them through the cache.
 */
class Traffic {
  failures = [];
  /** Reads that returned less than what was acknowledged before they began. */
  stale = [];
  hits = 0;
  #database = new Map();
  #acknowledged = new Map();
  #prefix;
  #rounds = [];
  #loops = [];
  #isOver = false;

  /**
   * @param {string} prefix of the keys
   * @param {Pick<DistributedCache, 'getOrSet' | 'set' | 'delete'>[]} clients read at each call
   */
  constructor(prefix, clients) {
    this.#prefix = prefix;
    for (const at of clients.keys()) {
      this.#loop((round) => this.#write(clients[at], this.#key(at * KEYS + (round % KEYS)), round));
      this.#loop((round) => this.#read(clients[at], this.#key(round % (CLIENTS * KEYS))));
    }
  }

  /**
   * Resolves when the running calls have ended, each key was read again, and there was a new hit.
   */
  async run() {
    const ends = this.#rounds.map((round) => round + CLIENTS * KEYS + 1);
    const { hits } = this;
    await until(
      'it has made calls',
      () => this.#rounds.every((round, at) => round >= ends[at]) && this.hits > hits,
    );
  }

  async stop() {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  #key(number) {
    return `${this.#prefix}:${number}`;
  }

  #loop(call) {
    const at = this.#rounds.push(0) - 1;
    const loop = async () => {
      for (; !this.#isOver; this.#rounds[at]++) {
        await call(this.#rounds[at]).catch((error) => this.failures.push(error));
        await new Promise(setImmediate);
      }
    };
    this.#loops.push(loop());
  }

  async #write(cache, key, round) {
    this.#database.set(key, round);
    await (round % 3 === 0 ? cache.delete(key) : cache.set(key, round));
    this.#acknowledged.set(key, round);
  }

  async #read(cache, key) {
    const least = this.#acknowledged.get(key) ?? 0;
    let isHit = true;
    const value = await cache.getOrSet(key, () => {
      isHit = false;
      return this.#database.get(key) ?? 0;
    });
    if (isHit) this.hits++;
    if (value < least) this.stale.push({ key, value, least });
  }
}

/**
 * Returns a client that reads from `main` and deletes changed keys from `other`, as the manual
 * recommends.
 * @param {DistributedCache} main
 * @param {DistributedCache} other
 */
function onBothSets(main, other) {
  return {
    getOrSet: (key, loader, options) => main.getOrSet(key, loader, options),
    async set(key, value, ttl) {
      await main.set(key, value, ttl);
      await other.delete(key);
    },
    async delete(key) {
      await Promise.all([main.delete(key), other.delete(key)]);
    },
  };
}

const many = (make) => Promise.all(Array.from({ length: CLIENTS }, make));

test('clients that reconfigure fail no call, and clear ends their stale hits', async (t) => {
  const clients = await many(() => connect(t, OLD));
  const [first, last] = [clients[0], clients.at(-1)];
  await connect(t, NEW);
  const traffic = new Traffic('moved', clients);
  t.after(() => traffic.stop());
  for (const cache of clients) {
    await traffic.run();
    if (cache === last) {
      await first.set('price', 'before');
      await last.set('price', 'after');
    }
    await cache.reconfigure(NEW.options.nodes, NEW.options.epoch);
  }
  // The write to the old set stays lost, even after all clients have moved.
  assert.equal(await last.get('price'), 'before');
  await first.clear();
  assert.equal(await last.get('price'), undefined);
  await traffic.run();
  t.diagnostic(`${traffic.stale.length} stale of ${traffic.hits} hits until the clear`);
  traffic.stale.length = 0;
  await traffic.run();
  await traffic.stop();
  assert.deepEqual([traffic.failures, traffic.stale], [[], []]);
});

test('clients that also delete on the other nodes fail no call and get no stale hit', async (t) => {
  const [olds, news] = await Promise.all([OLD, NEW].map((set) => many(() => connect(t, set))));
  const clients = [...olds];
  const traffic = new Traffic('both', clients);
  t.after(() => traffic.stop());
  const steps = [
    (at) => onBothSets(olds[at], news[at]),
    (at) => onBothSets(news[at], olds[at]),
    (at) => news[at],
  ];
  await traffic.run();
  for (const step of steps) {
    for (const at of clients.keys()) {
      clients[at] = step(at);
      await traffic.run();
    }
  }
  await OLD.end();
  await traffic.run();
  await traffic.stop();
  t.diagnostic(`${traffic.hits} hits`);
  assert.deepEqual([traffic.failures, traffic.stale], [[], []]);
});
