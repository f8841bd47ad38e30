/**
 * A rolling upgrade: three nodes of a release are replaced one after the other by today's, while
 * clients of all versions write and read the same keys.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import * as ws from 'ws';

import '../../lib/untracked.mjs';
import { reservePorts } from '../../lib/ports.mjs';
import { longer } from '../../lib/random.mjs';
import { VERSIONS } from '../../lib/releases/packages.mjs';
import { Native } from '../../lib/servers/native.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { VALUES } from '../0.1.0/wire/values.mjs';
import { Load } from './lib/load.mjs';
import { released, today } from './lib/packages.mjs';

const PACKAGES = { today: await today('cluster') };
for (const version of VERSIONS) PACKAGES[version] = await released('cluster', version);

/** Starts a node on a port. Resolves with its URL and a function that stops it. */
const startScript = (version) => async (id, port) => {
  const node = new PACKAGES[version].CacheNode({ id, maxTimeout: LONG_TIMEOUT_MS });
  const { url } = await node.listen({ port, ws });
  return { url, end: () => node[Symbol.asyncDispose]() };
};

const startNative = async (id, port) => {
  const flags = ['--id', id, '--max-timeout', `${LONG_TIMEOUT_MS}`];
  const native = await Native.start({ resp: 'off', web: `127.0.0.1:${port}`, flags });
  return { url: native.ws, end: () => native.end('SIGTERM') };
};

/** Clients of all versions, and the nodes that they share. */
class World {
  nodes = new Map();
  clients = {};

  async start(release) {
    const ports = await reservePorts(3);
    for (const [at, id] of ['a', 'b', 'c'].entries()) {
      this.nodes.set(id, await startScript(release)(id, ports[at]));
    }
    const nodes = [...this.nodes].map(([id, { url }]) => ({ id, address: url }));
    for (const [version, { DistributedCache }] of Object.entries(PACKAGES)) {
      const options = { nodes, WebSocket: ws.WebSocket, timeout: LONG_TIMEOUT_MS };
      // A run with `LONG_SEARCHES=1` on a busy machine outlasts the default TTL.
      this.clients[version] = new DistributedCache({ ...options, defaultTtl: '12h' });
    }
    await this.ready();
  }

  /** Resolves when every client's writes reach all nodes, so all are connected and warmed up. */
  async ready() {
    for (const client of Object.values(this.clients)) {
      let number = 0;
      await until('all nodes hold what is written', async () => {
        await client.connect();
        await client.set('ready', ++number);
        return number === (await client.get('ready', 0, { consistency: 'all' }).catch(() => 0));
      });
    }
  }

  async replace(id, start) {
    const { url, end } = this.nodes.get(id);
    await end();
    this.nodes.set(id, await start(id, Number(new URL(url).port)));
  }

  async end() {
    for (const client of Object.values(this.clients)) await client.close();
    for (const { end } of this.nodes.values()) await end();
  }
}

/** Has each client store a value of each kind. */
async function writeAll({ clients }, round) {
  for (const [version, client] of Object.entries(clients)) {
    await client.setMany(
      Object.entries(VALUES).map(([kind, value]) => [`${version}:${kind}`, { round, value }]),
    );
    await client.setMany(
      Object.entries(VALUES).map(([kind, value]) => [`${version}:${kind}, by itself`, value]),
    );
  }
}

/** Checks that clients with the same custom codec read each other's values. */
async function readOwnCodec({ nodes }) {
  const addresses = [...nodes].map(([id, { url }]) => ({ id, address: url }));
  const codec = {
    encode: (value) => new TextEncoder().encode(JSON.stringify(value)),
    decode: (bytes) => JSON.parse(new TextDecoder().decode(bytes)),
  };
  const clients = Object.values(PACKAGES).map(
    ({ DistributedCache }) =>
      new DistributedCache({
        nodes: addresses,
        WebSocket: ws.WebSocket,
        codec,
        timeout: LONG_TIMEOUT_MS,
      }),
  );
  const [ofToday, ...others] = clients;
  const pairs = others.map((other) => [ofToday, other]);
  for (const [writer, reader] of [...pairs, ...pairs.map((pair) => pair.toReversed())]) {
    await writer.set('own', { of: 'a codec' });
    assert.deepEqual(await reader.get('own'), { of: 'a codec' });
    await writer.delete('own');
  }
  for (const client of clients) await client.close();
}

/**
 * Checks that each client reads its own values and those of the current client. With
 * `LONG_SEARCHES=1`, each reads the values of all clients.
 */
async function readAll({ clients }, round, when) {
  const all = Object.keys(clients);
  for (const [reader, client] of Object.entries(clients)) {
    for (const writer of reader === 'today' ? all : longer([reader, 'today'], all)) {
      const kinds = Object.keys(VALUES);
      const inside = await client.getMany(kinds.map((kind) => `${writer}:${kind}`));
      const alone = await client.getMany(kinds.map((kind) => `${writer}:${kind}, by itself`));
      for (const [kind, value] of Object.entries(VALUES)) {
        const text = `${when}, a client of ${reader} reads of one of ${writer}: ${kind}`;
        assert.deepEqual(inside.get(`${writer}:${kind}`), { round, value }, text);
        assert.deepEqual(alone.get(`${writer}:${kind}, by itself`), value, text);
      }
    }
  }
}

const TO_SCRIPT = ['CacheNode', startScript('today')];
const TO_NATIVE = ['tidecache-node', startNative];
const UPGRADES = longer(
  [
    [VERSIONS[0], ...TO_NATIVE],
    [VERSIONS.at(-1), ...TO_SCRIPT],
  ],
  VERSIONS.flatMap((release) => [
    [release, ...TO_SCRIPT],
    [release, ...TO_NATIVE],
  ]),
);

// Each upgrade keeps its clients busy until it ends, so more at once would only slow each other.
describe('a rolling upgrade fails no call and loses nothing', { concurrency: 4 }, () => {
  for (const [release, kind, start] of UPGRADES) {
    test(`from ${release} to ${kind}`, async (t) => {
      const world = new World();
      t.after(() => world.end());
      await world.start(release);
      for (const id of world.nodes.keys()) {
        await writeAll(world, id);
        const load = new Load(world.clients);
        t.after(() => load.stop());
        await world.replace(id, start);
        await readAll(world, id, `when ${id} has been replaced by a ${kind} of today`);
        await world.ready();
        assert.deepEqual(await load.stop(), [], `while ${id} is replaced`);
      }
      await readAll(world, 'c', 'when all nodes are of today');
      await readOwnCodec(world);
    });
  }
});
