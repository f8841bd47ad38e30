/**
 * The swarm test of `DistributedCache` in virtual time, with outages and calls that give up.
 * tests/engines/all-backends/swarm.test.mjs runs it on real servers.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';

import '../../lib/untracked.mjs';
import { Cluster } from '../../lib/cluster/in-process.mjs';
import { ListedRows } from '../../lib/cluster/listed-rows.mjs';
import { Network } from '../../lib/cluster/outages.mjs';
import { planOf } from '../../lib/cluster/swarm/plan.mjs';
import { runPlan, simpler } from '../../lib/cluster/swarm/run.mjs';
import { load, loadFresh } from '../../lib/package.mjs';
import { amount, atScale, longer, Random } from '../../lib/random.mjs';
import { loadSources } from '../../lib/source.mjs';
import { assertDrawnOrExcluded, publicNames, runSwarm } from '../../lib/swarm.mjs';
import { elapse, inVirtualTime } from '../../lib/time/virtual-time.mjs';
import { CLUSTER } from '../options/cluster.mjs';

const { DistributedCache } = await load('tidecache/cluster');
const { DistributedCache: LiteCache } = await loadFresh('cluster-lite.js');
const { customEngine } = await loadFresh('engine.js');

const VIRTUAL = { isVirtual: true, shortTtl: 15, waitMs: 25 };

const NODES = {
  ...VIRTUAL,
  name: 'nodes',
  canEvict: true,
  async place({ tiny, policy, variant = 1, replicationFactor, readQuorum, writeQuorum }, defer) {
    const needsThree = replicationFactor ?? readQuorum ?? writeQuorum;
    const ids = [...[needsThree ? 'abcde' : 'a', 'abc', 'abcd'][variant]];
    const limits = tiny ? { maxEntries: tiny, maxWeight: 65_536 } : { maxEntries: 4096 };
    const cluster = new Cluster({ ids, evictionPolicy: policy, ...limits });
    defer(() => cluster.close());
    await Promise.all([...cluster.nodes.values()].map((node) => node.start()));
    // New nodes store no loaded values.
    await elapse(1000);
    return (options) => {
      const network = new Network(cluster, options);
      return {
        cache: network.cache,
        disconnect: () => network.pause(),
        reconnect: ({ losesRequests }) => (losesRequests ? network.reconnect() : network.resume()),
      };
    };
  },
};

const DRIVER = {
  ...VIRTUAL,
  name: 'a custom driver',
  isEngine: true,
  canList: true,
  api: { DistributedCache, LiteCache, customEngine },
  place({ lite, variant = 0 }) {
    const { api } = this;
    const rows = new ListedRows();
    const random = new Random(variant);
    return (options) => {
      let isDown = false;
      const driver = rows.driver(async () => {
        if (random.happens(variant / 4)) await elapse(1);
        if (isDown) throw new Error('the storage is down');
      });
      const Cache = lite ? api.LiteCache : api.DistributedCache;
      return {
        cache: new Cache({ engine: api.customEngine(driver), ...options }),
        disconnect: () => (isDown = true),
        reconnect: () => (isDown = false),
      };
    };
  },
};

/** Runs a plan with seeded ids, tokens and jitter, which decide races. */
async function run(backend, plan, counts) {
  const random = new Random(1);
  const realRandom = Math.random;
  Math.random = () => random.next();
  crypto.getRandomValues = (array) => {
    const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
    bytes.set(bytes.map(() => random.below(256)));
    return array;
  };
  try {
    await inVirtualTime(() => runPlan(backend, plan, counts));
  } finally {
    Math.random = realRandom;
    delete crypto.getRandomValues;
  }
}

for (const backend of [NODES, DRIVER]) {
  test(`features keep their rules in combination, on ${backend.name}`, async (t) => {
    const counts = {};
    await runSwarm(longer(amount(2, 20), 200), {
      planOf: (random) => planOf(random, backend),
      run: (plan) => run(backend, plan, counts),
      simpler,
      maxRuns: 300,
    });
    t.diagnostic(JSON.stringify(counts));
  });
}

/** Bundles the client as `tidecache/cluster/lite` does, so that it needs no WebAssembly. */
const WITHOUT_NODES = {
  name: 'without-nodes',
  setup: ({ onLoad }) =>
    onLoad({ filter: /on-nodes\.ts$/ }, () => ({
      contents: "export * from './on-nodes-none.ts';",
    })),
};

/** Mutations that the swarm test must detect. Each replaces a piece of code in operations.ts. */
const MISTAKES = {
  'touch extends a stale entry': ['!this.#mayChange(previous, ttl)', 'false'],
  'a delete leaves the result of a function': ['[...scope.namespace.keyPrefixes]', '[]'],
};

for (const [mistake, [right, wrong]] of Object.entries(MISTAKES)) {
  atScale(test)(`the swarm finds it if ${mistake}`, async () => {
    const setup = ({ onLoad }) =>
      onLoad({ filter: /client.operations\.ts$/ }, async ({ path }) => {
        const text = await readFile(path, 'utf8');
        assert.ok(text.includes(right));
        return { contents: text.replace(right, wrong), loader: 'ts' };
      });
    const files = {
      client: 'cluster/client/distributed-cache.ts',
      engine: 'cluster/engines/custom/engine.ts',
    };
    const { client, engine } = await loadSources(files, [
      { name: 'mistake', setup },
      WITHOUT_NODES,
    ]);
    const backend = {
      ...DRIVER,
      api: { ...client, ...engine, LiteCache: client.DistributedCache },
    };
    const search = async () => {
      for (let seed = 1; seed <= 100; seed++) await run(backend, planOf(new Random(seed), backend));
    };
    await assert.rejects(search(), { kind: /outdated|expired|come back/ });
  });
}

/** The methods that every plan uses, and `reconfigure`, with which a client of nodes reconnects. */
const OF_RUNS = [
  ...['namespace', 'on', 'getStats', 'close', 'reconfigure'],
  ...['new: defaultTtl', 'new: timeout', 'new: waitUntil'],
];

const EXCLUDED = {
  nodes: 'it only reports the state of the connections',
  closed: 'it only reports close',
  [Symbol.asyncDispose.description]: 'it only calls close',
  'Symbol.toStringTag': 'it is a constant',
  'compareAndSet: ifAbsent': 'it contradicts the expected version',
  'new: enabled': 'a disabled client sends nothing, so no other feature takes effect',
  'new: epoch': 'it only selects the nodes',
  'new: token': 'it only opens connections',
  'new: tokenFor': 'it only opens connections',
  'new: WebSocket': 'it only opens connections',
  'new: name': 'it only labels messages and metrics',
  'new: logger': 'the listener for errors takes its place',
  'new: maxLoadTime': 'only loads that outlast a lease use it: loading/long-loads.long.test.mjs',
};

function namesIn({ config, steps }) {
  const of = (method, options = {}) => Object.keys(options).map((name) => `${method}: ${name}`);
  const ofCall = ({ method, options, defaults }) => [
    method,
    ...of(method, options),
    ...of('namespace', defaults),
  ];
  return [...of('new', config), ...new Set(steps.flat().flatMap(ofCall))];
}

test('every public method and option is drawn, or excluded with a reason', async () => {
  // The first instance completes the prototype.
  await DRIVER.place({})().cache.close();
  const isPublic = (name) => !name.startsWith('tidecache.');
  const names = publicNames(DistributedCache, 'DistributedCache', CLUSTER.cluster).filter(isPublic);
  const plans = [NODES, DRIVER].flatMap((backend) =>
    Array.from({ length: 40 }, (_, at) => planOf(new Random(at + 1), backend)),
  );
  assertDrawnOrExcluded(names, [...OF_RUNS, ...plans.flatMap(namesIn)], EXCLUDED);
});
