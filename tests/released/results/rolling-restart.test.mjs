/**
 * A rolling restart while only a page writes, in virtual time. A page pauses for up to a minute
 * before it tries a dead node again, and is compared with 0.7.0, which paused for a second.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import * as ws from 'ws';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { packageOf, releasedProject } from '../../lib/releases/packages.mjs';
import { elapse, inVirtualTime } from '../../lib/time/virtual-time.mjs';

const today = await load('tidecache/cluster');
const releasedFile = path.join(packageOf(releasedProject('0.7.0')), 'cluster.js');
const released = await import(pathToFileURL(releasedFile));

const DOWN_MS = 20_000;
const STEP_MS = 1_000;

globalThis.location = { origin: 'https://shop.test' };

/** Writes a new key and overwrites an older one in each step, and reads both. */
class Visitor {
  counts = { failed: 0, outdated: 0, lost: 0, kept: 0 };
  #cache;
  #steps = 0;
  /** The value of the last acknowledged write of each key. Values only grow. */
  #written = new Map();

  constructor(cache) {
    this.#cache = cache;
  }

  async workFor(ms) {
    for (let at = 0; at < ms; at += STEP_MS) {
      const step = this.#steps++;
      for (const key of [`new ${step}`, `hot ${step % 50}`]) {
        await this.#read(key);
        await this.#write(key, step);
      }
      await elapse(STEP_MS);
    }
  }

  async readAll() {
    for (const key of this.#written.keys()) {
      this.counts[(await this.#read(key)) === undefined ? 'lost' : 'kept']++;
    }
  }

  async #write(key, value) {
    try {
      await this.#cache.set(key, value);
      this.#written.set(key, value);
    } catch {
      this.counts.failed++;
    }
  }

  async #read(key) {
    const value = await this.#cache.get(key).catch(() => void this.counts.failed++);
    if (value < this.#written.get(key)) this.counts.outdated++;
    return value;
  }
}

/** Restarts each node empty, with `gapMs` between the nodes. Resolves with the visitor's counts. */
async function restartAll({ DistributedCache }, gapMs) {
  const nodes = {};
  const start = async (id, port) => {
    nodes[id] = new today.CacheNode({ id });
    return { id, address: (await nodes[id].listen({ ws, port })).url };
  };
  const members = [await start('a'), await start('b'), await start('c')];
  const cache = new DistributedCache({ nodes: members, WebSocket: ws.WebSocket, defaultTtl: '1h' });
  try {
    await cache.connect();
    const visitor = new Visitor(cache.namespace('shop'));
    await visitor.workFor(5_000);
    for (const { id, address } of members) {
      await nodes[id][Symbol.asyncDispose]();
      await visitor.workFor(DOWN_MS);
      await start(id, Number(new URL(address).port));
      await visitor.workFor(gapMs);
    }
    await visitor.readAll();
    return visitor.counts;
  } finally {
    await cache.close();
    for (const node of Object.values(nodes)) await node[Symbol.asyncDispose]();
  }
}

/** Asserts that nothing is outdated, and that the counts in `names` are at most those of 0.7.0. */
function compare(t, gapMs, names) {
  return forSeeds(longer(1, 10), async (random, seed) => {
    const draw = t.mock.method(Math, 'random', () => random.next());
    const before = await inVirtualTime(() => restartAll(released, gapMs));
    const now = await inVirtualTime(() => restartAll(today, gapMs));
    draw.mock.restore();
    t.diagnostic(`SEED=${seed}: ${JSON.stringify({ before, now })}`);
    assert.equal(now.outdated, 0);
    assert.ok(now.kept > 0, 'nothing hits');
    for (const name of names) assert.ok(now[name] <= before[name], `${name}: more than in 0.7.0`);
  });
}

test('with 20 s between the nodes, no more calls fail than in 0.7.0', async (t) => {
  await compare(t, 20_000, ['failed']);
});

test('with 65 s between the nodes, no more entries are lost than in 0.7.0 either', async (t) => {
  await compare(t, 65_000, ['failed', 'lost']);
});
