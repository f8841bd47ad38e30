/** How often a client in a browser tries a node whose sockets do not open, in virtual time. */
import assert from 'node:assert/strict';

import * as ws from 'ws';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { elapse, timeOf, virtualTest as test } from '../../../lib/time/virtual-time.mjs';

const { CacheNode, DistributedCache } = await load('tidecache/cluster');

const MINUTE = 60_000;
const PAGE = { location: { origin: 'https://shop.test' } };

/** Three nodes and a client that runs with `globals`. Each backoff is near its maximum. */
class World {
  sockets = 0;
  tokens = 0;
  hasToken = true;
  /** How long `tokenFor` takes, and so the start of each attempt to connect. */
  tokenMs = 0;
  /** The id of a node that gets no more frames. */
  hanging;
  /** Set it to return how long a frame to node b takes, after the frames before it. */
  msToB;
  #nodes = {};
  #urls = {};

  static async start(t, globals = PAGE) {
    t.mock.method(Math, 'random', () => 0.999);
    const world = new World();
    for (const id of 'abc') await world.startNode(id);
    Object.assign(globalThis, globals);
    world.cache = new DistributedCache({
      nodes: Object.entries(world.#urls).map(([id, address]) => ({ id, address })),
      WebSocket: world.#socketClass(),
      tokenFor: () => world.#token(),
    });
    t.after(async () => {
      for (const name of Object.keys(globals)) delete globalThis[name];
      await world.cache.close();
      for (const id of 'abc') await world.stopNode(id);
    });
    await world.cache.connect();
    await world.cache.set('k', 1);
    return world;
  }

  async startNode(id) {
    const port = this.#urls[id] && Number(new URL(this.#urls[id]).port);
    this.#nodes[id] = new CacheNode({ id, tokens: ['the-right-token'] });
    this.#urls[id] = (await this.#nodes[id].listen({ ws, port })).url;
  }

  stopNode(id) {
    return this.#nodes[id][Symbol.asyncDispose]();
  }

  /** Reads once a second. Resolves with how many sockets and tokens were asked for meanwhile. */
  async readFor(ms) {
    const { sockets, tokens } = this;
    for (let at = 0; at < ms; at += 1000) {
      assert.equal(await this.cache.get('k'), 1);
      await elapse(1000);
    }
    return { sockets: this.sockets - sockets, tokens: this.tokens - tokens };
  }

  /** Stops node c until the client's reconnect backoff is long, and starts it again. */
  async restartLate() {
    await this.stopNode('c');
    await this.readFor(20_000);
    await this.startNode('c');
    await this.readFor(10_000);
    assert.equal(this.cache.nodes[2].state, 'down');
  }

  async #token() {
    this.tokens++;
    if (this.tokenMs > 0) await elapse(this.tokenMs);
    return this.hasToken ? 'the-right-token' : assert.fail('signed out');
  }

  #socketClass() {
    const world = this;
    return class extends ws.WebSocket {
      #freeAt = 0;

      constructor(...words) {
        super(...words);
        world.sockets++;
      }

      send(frame) {
        const isLost = this.url.startsWith(world.#urls[world.hanging] ?? 'none');
        if (isLost) return;
        if (!world.msToB || !this.url.startsWith(world.#urls.b)) return super.send(frame);
        const [copy, now] = [frame.slice(), performance.now()];
        this.#freeAt = Math.max(this.#freeAt, now) + Math.ceil(world.msToB(frame));
        setTimeout(() => super.send(copy), this.#freeAt - now);
      }
    };
  }
}

test('a page in use tries a dead node once a minute, and finds it within one', async (t) => {
  const world = await World.start(t);
  await world.stopNode('c');
  assert.equal((await world.readFor(70_000)).sockets, 6);
  assert.equal((await world.readFor(2 * MINUTE)).sockets, 2);
  await world.startNode('c');
  await world.readFor(MINUTE);
  assert.equal(world.cache.nodes[2].state, 'up');

  await world.stopNode('c');
  assert.equal((await world.readFor(2000)).sockets, 3, 'the pauses are short again');
});

for (const [where, globals] of Object.entries({
  'a server': {},
  'a worker of Deno': { ...PAGE, Deno: {} },
})) {
  test(`${where} tries a dead node every second`, async (t) => {
    const world = await World.start(t, globals);
    await world.stopNode('c');
    assert.ok((await world.readFor(10_000)).sockets >= 10);
  });
}

test('tokenFor: after a failure, a page asks again within a second', async (t) => {
  const world = await World.start(t);
  world.hasToken = false;
  await world.stopNode('c');
  await world.startNode('c');
  assert.ok((await world.readFor(20_000)).tokens >= 20);
  world.hasToken = true;
  await world.readFor(1000);
  assert.equal(world.cache.nodes[2].state, 'up');
});

test('in a page, a call that needs a node for its quorum ends the backoff', async (t) => {
  const world = await World.start(t);
  await world.restartLate();
  await world.stopNode('b');
  assert.ok((await timeOf(() => world.cache.set('k', 2))) <= 100);
  assert.equal(await world.cache.get('k'), 2);
});

const CALLS = {
  set: async (cache) => assert.equal(await cache.set('k', 2), true),
  get: async (cache) => assert.equal(await cache.get('k'), 1),
  getOrSet: async (cache) => assert.equal(await cache.getOrSet('k', () => 2), 1),
};

for (const [name, call] of Object.entries(CALLS)) {
  test(`in a page, ${name} ends the backoff if another node hangs, and succeeds`, async (t) => {
    const world = await World.start(t);
    await world.restartLate();
    await world.cache.set('k', 1);
    assert.equal(world.cache.nodes[2].state, 'down');
    world.hanging = 'b';
    await call(world.cache);
    assert.equal(world.cache.nodes[2].state, 'up');
  });
}

test('while another node is slow, a page tries a dead node at most once a second', async (t) => {
  const world = await World.start(t);
  await world.stopNode('c');
  await world.readFor(20_000);
  world.msToB = () => 300;
  const { sockets } = world;
  const tookMs = await timeOf(async () => {
    for (let call = 0; call < 50; call++) await CALLS.get(world.cache);
  });
  const attempts = world.sockets - sockets;
  assert.ok(attempts > 1 && attempts <= tookMs / 1000 + 1, `${attempts} in ${tookMs} ms`);
});

for (const [where, globals] of Object.entries({ 'a page': PAGE, 'a server': {} })) {
  test(`in ${where}, writes wait for a slow node while another one is dead`, async (t) => {
    const world = await World.start(t, globals);
    await world.stopNode('c');
    await world.readFor(7000);
    world.tokenMs = 10;
    // 10 Mbit/s.
    world.msToB = ({ length }) => length / 1250;
    const value = 'x'.repeat(50_000);
    const writeSix = async (_, worker) => {
      for (let at = 0; at < 6; at++) await world.cache.set(`${worker} ${at}`, value);
    };
    const ends = await Promise.allSettled(Array.from({ length: 20 }, writeSix));
    assert.equal(ends.filter(({ status }) => status === 'rejected').length, 0);
  });
}
