/** Runs one workload with one client setup, on newly started nodes. Prints a line of JSON. */
import { freshKey, seeded } from '../../../tests/lib/keys.mjs';
import { kill, late, restart } from './faults.mjs';
import { DistributedCache, Nodes, up } from './host.mjs';

const KEYS = 1_000;
const VALUE = 'x'.repeat(100);

/** The client setups for the workloads without faults. */
const CLIENTS = {
  /** The default: three nodes, with a quorum of two for each read and write. */
  quorum: { nodes: 3 },
  /** Three nodes, but each read needs only one. */
  one: { nodes: 3, consistency: 'one' },
  /** A single node. Its writes are still guarded by versions. */
  single: { nodes: 1 },
  near: { nodes: 3, consistency: 'one', hasNear: true },
  fetch: { nodes: 3, transport: 'fetch' },
  port: { nodes: 3, transport: 'port' },
};

async function makeNear() {
  const { TTLCache } = await import(process.env.TIDECACHE_BENCH_ENTRY);
  return new TTLCache({ maxSize: 2 * KEYS });
}

/** Runs `operation` in `loops` concurrent loops for `ms` ms, and returns the number of calls. */
async function load(loops, ms, operation) {
  const until = performance.now() + ms;
  let done = 0;
  const loop = async () => {
    while (performance.now() < until) {
      await operation();
      done++;
    }
  };
  await Promise.all(Array.from({ length: loops }, loop));
  return done;
}

/** Measures the wall-clock and CPU time per operation, with `loops` concurrent operations. */
async function speed({ who, kind, loops, ms }) {
  const { nodes: count, transport, consistency, hasNear = false } = CLIENTS[who];
  const nodes = await Nodes.start(count, { transport });
  const near = hasNear ? await makeNear() : undefined;
  const cache = new DistributedCache({ nodes: nodes.addresses, near });
  await up(cache);
  const keys = Array.from({ length: KEYS }, (_, at) => freshKey(at));
  await cache.setMany(keys.map((key) => [key, VALUE]));
  const random = seeded(20261122);
  const draw = () => keys[Math.floor(random() * KEYS)];
  let misses = 0;
  const reading = consistency === undefined ? undefined : { consistency };
  const operations = {
    read: async () => {
      if ((await cache.get(draw(), undefined, reading)) === undefined) misses++;
    },
    write: () => cache.set(draw(), VALUE),
  };
  await load(loops, Math.max(ms, 1_000), operations[kind]);
  misses = 0;
  const nodesBefore = await nodes.usage();
  const cpu = process.cpuUsage();
  const from = performance.now();
  const done = await load(loops, ms, operations[kind]);
  const wall = performance.now() - from;
  const { user, system } = process.cpuUsage(cpu);
  const nodesAfter = await nodes.usage();
  const { nearHits, hits } = cache.getStats();
  await cache.close();
  await nodes.stop();
  if (misses > 0) throw new Error(`${who} missed ${misses} of ${done} held keys`);
  return {
    wallNs: (1e6 * wall) / done,
    clientNs: (1e3 * (user + system)) / done,
    cpuNs: (1e3 * (user + system + nodesAfter - nodesBefore)) / done,
    nearHitRatio: hits === 0 ? 0 : nearHits / hits,
  };
}

const LOADS = {
  speed,
  late: ({ who }) => late({ hedge: who === 'hedging' }),
  kill,
  restart,
};

const parameters = JSON.parse(process.argv[2]);
console.log(JSON.stringify(await LOADS[parameters.load](parameters)));
process.exit();
