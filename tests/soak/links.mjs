/**
 * Tests each kind of connection with each network fault, and under overload: `cargo xtask soak
 * links [--only PATTERN]`.
 *
 * A caller with default options reaches its server over a line (a `TcpProxy`). For a fault, the
 * table has the seconds from its end until calls succeed and no new one fails. For a workload, it
 * has the successful calls per second. The program exits with an error if a goal is missed.
 *
 * A gateway is loaded as it is deployed: by many clients, and close to its engine. A single client
 * would limit its calls itself, and so hide how the gateway queues them.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

import { TcpProxy } from '../lib/proxy.mjs';
import { letTimePass } from '../lib/wait.mjs';

const [RECOVERY_GOAL_S, LOAD_GOAL, GROWTH_GOAL_MB] = [5, 0.9, 50];
const [FAULT_MS, WATCH_MS, TIMEOUT_MS] = [12_000, 10_000, 1_000];
const [SETTLE_MS, LOAD_MS, ENDLESS] = [3_000, 5_000, 1e9];
/**
 * The clients and network conditions of the workloads. `CROWDED` has less bandwidth, so that its
 * 500 sockets do not use up the CPU.
 */
const FAR = { clients: 1, delayMs: 50, bytesPerMs: 500, underWay: 150 };
const CROWDED = { clients: 500, delayMs: 1, bytesPerMs: 100, underWay: 30 };

const programs = build();
process.env.TIDECACHE_NODE = programs['tidecache-node'];
const { Native } = await import('../lib/servers/native.mjs');
const { NatsServers } = await import('../lib/servers/nats-servers.mjs');
const { PROGRAMS, RedisServers } = await import('../lib/servers/redis-servers.mjs');

/** Each starts a server, adds its clean-up to `stops`, and resolves with the port for callers. */
const PEERS = {
  async node(stops, flags) {
    const native = await Native.start({ flags });
    stops.push(() => native.end());
    return Number(new URL(native.http).port);
  },
  async redis(stops) {
    const all = await RedisServers.start(Object.values(PROGRAMS)[0]);
    stops.push(() => all.stop());
    return all.servers[0].port;
  },
  async nats(stops, field = 'port') {
    const all = await NatsServers.start();
    stops.push(() => all.stop());
    return all.servers[0][field];
  },
};
const gatewayTo = (stops, url) => PEERS.node(stops, ['--engine', url]);
const at = (scheme, port) => `${scheme}://127.0.0.1:${port}`;

/** The servers behind the proxies: one start function for each proxy. */
const BEHIND = {
  nodes: ['a', 'b', 'c'].map((id) => (stops) => PEERS.node(stops, ['--id', id])),
  gateway: [async (stops) => gatewayTo(stops, at('redis', await PEERS.redis(stops)))],
  redis: [PEERS.redis],
  nats: [PEERS.nats],
  natsWebSocket: [(stops) => PEERS.nats(stops, 'webPort')],
};

/** For each link: the caller, its kind of client, the proxies' URL scheme, and their servers. */
const LINKS = {
  'JavaScript to nodes, WebSocket': ['js', 'nodes', 'ws', BEHIND.nodes],
  'JavaScript to nodes, fetch': ['js', 'nodes', 'http', BEHIND.nodes],
  'JavaScript to a gateway, WebSocket': ['js', 'gateway', 'ws', BEHIND.gateway],
  'JavaScript to a gateway, fetch': ['js', 'gateway', 'http', BEHIND.gateway],
  'JavaScript to Redis, ioredis': ['js', 'ioredis', 'redis', BEHIND.redis],
  'JavaScript to Redis, node-redis': ['js', 'node-redis', 'redis', BEHIND.redis],
  'JavaScript to NATS': ['js', 'nats', 'ws', BEHIND.natsWebSocket],
  'Rust to nodes': ['rust', 'nodes', 'ws', BEHIND.nodes],
  'Rust to Redis': ['rust', 'engine', 'redis', BEHIND.redis],
  'Rust to NATS': ['rust', 'engine', 'nats', BEHIND.nats],
  'A gateway to Redis': ['gateway', 'gateway', 'redis', BEHIND.redis],
  'A gateway to NATS': ['gateway', 'gateway', 'nats', BEHIND.nats],
};

const FAULTS = {
  silent: (line) => line.silence('up', 'down'),
  'silent up': (line) => line.silence('up'),
  'silent down': (line) => line.silence('down'),
  slow: (line) => line.delay(2_000),
  reset: (line) => line.reset(),
  replaced: (line) => line.silence('up', 'down'),
};

/**
 * Builds the Rust caller and the server, and returns their paths. Debug builds suffice, since
 * bandwidth is the limit, not the CPU.
 */
function build() {
  const words = 'build --quiet --features node,redis,nats --bin tidecache-node --bench client';
  const output = execFileSync('cargo', [...words.split(' '), '--message-format=json'], {
    cwd: fileURLToPath(new URL('../..', import.meta.url)),
    maxBuffer: 2 ** 28,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines = String(output).trim().split('\n');
  const built = lines.map((line) => JSON.parse(line)).filter(({ executable }) => executable);
  return Object.fromEntries(built.map(({ target, executable }) => [target.name, executable]));
}

/** Starts a caller, and resolves when it has filled the cache. `ticks` gets its counts. */
async function startCaller(language, kind, urls, clients, stops) {
  const script = fileURLToPath(new URL('links-caller.mjs', import.meta.url));
  const [program, ...words] =
    language === 'rust'
      ? [programs.client, kind, urls, 'offer']
      : [process.execPath, '--expose-gc', script, kind, urls, String(clients)];
  const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit', 'ipc'] });
  stops.push(() => child.kill('SIGKILL'));
  const ticks = [];
  const lines = createInterface({ input: child.stdout }).on('line', (line) => {
    const [succeeded, failed] = line.split(' ').map(Number);
    ticks.push({ time: performance.now(), succeeded, failed });
  });
  await Promise.race([once(lines, 'line'), once(child, 'exit')]);
  if (ticks.length === 0) throw new Error('the caller ended before its first call');
  const offer = (rate, most = ENDLESS) => child.stdin.write(`${Math.round(rate)} ${most}\n`);
  return { ticks, offer, child };
}

/** Returns the resident memory of a native process, in MB. */
const residentOf = ({ pid }) => Number(execFileSync('ps', ['-o', 'rss=', '-p', `${pid}`])) / 1024;

/** Resolves with the MB that a caller in Node retains. Its resident memory varies with garbage. */
async function retainedBy(child) {
  child.send('memory');
  const [{ heapUsed, external }] = await once(child, 'message');
  return (heapUsed + external) / 2 ** 20;
}

/** Points a proxy at another server. Like that server, it resets old connections when they send. */
function leadTo(line, port) {
  line.target = port;
  for (const { client } of line.openConnections) client.on('data', () => client.resetAndDestroy());
}

/** Runs `work` with a new caller, new proxies and new servers, and stops them afterwards. */
async function withLink([language, kind, scheme, behind], clients, work) {
  const stops = [];
  try {
    const lines = await Promise.all(behind.map(async (peer) => TcpProxy.start(await peer(stops))));
    stops.push(() => lines.forEach((line) => line.close()));
    let urls = lines.map(({ port }) => at(scheme, port)).join();
    let gateway;
    if (language === 'gateway') {
      gateway = await Native.start({ flags: ['--engine', urls] });
      stops.push(() => gateway.end());
      while (!(await gateway.fetch('/healthz')).ok) await letTimePass(50);
      urls = gateway.ws;
    }
    const caller = await startCaller(language, kind, urls, clients, stops);
    const { child } = gateway ?? caller;
    const megabytes = () => (language === 'js' ? retainedBy(child) : residentOf(child));
    const replace = (line, index) => behind[index](stops).then((port) => leadTo(line, port));
    return await work({ ...caller, lines, megabytes, replace });
  } finally {
    for (const stop of stops.reverse()) await stop();
  }
}

/** Resolves with the seconds from the end of a fault until calls succeed and no new one fails. */
async function recovery(fault, { ticks, offer, lines, replace }) {
  offer(50);
  await letTimePass(1_000);
  lines.forEach(FAULTS[fault]);
  await letTimePass(FAULT_MS);
  if (fault === 'replaced') await Promise.all(lines.map(replace));
  for (const line of lines) {
    line.mend();
    line.delay(0);
  }
  const [mendedAt, before] = [performance.now(), ticks.at(-1)];
  await letTimePass(WATCH_MS);
  const firstSuccess = ticks.find(({ succeeded }) => succeeded > before.succeeded);
  const lastFailure = ticks.find(({ failed }) => failed === ticks.at(-1).failed);
  if (firstSuccess === undefined) return Infinity;
  return (Math.max(firstSuccess.time, lastFailure.time - TIMEOUT_MS) - mendedAt) / 1000;
}

/**
 * Resolves with the call rate that a limited bandwidth allows, the throughput at 1, 3 and 10 times
 * that rate, and the growth of memory.
 */
async function loads({ delayMs, bytesPerMs, underWay }, { ticks, offer, lines, megabytes }) {
  for (const { up, down } of lines) {
    Object.assign(up, { delayMs, bytesPerMs });
    Object.assign(down, { delayMs, bytesPerMs });
  }
  const rateAt = async (...offered) => {
    offer(...offered);
    await letTimePass(SETTLE_MS);
    const first = ticks.at(-1);
    await letTimePass(LOAD_MS);
    const last = ticks.at(-1);
    return (1000 * (last.succeeded - first.succeeded)) / (last.time - first.time);
  };
  // With a limit on the calls in flight, the throughput is the rate that the line allows.
  const fits = await rateAt(5_000, underWay);
  const rates = [await rateAt(fits), await rateAt(3 * fits), await rateAt(10 * fits)];
  const before = await megabytes();
  await rateAt(10 * fits);
  return { fits, rates, growth: (await megabytes()) - before };
}

const recoveriesOf = (link) =>
  Promise.all(Object.keys(FAULTS).map((fault) => withLink(link, 1, (all) => recovery(fault, all))));

/** Runs the workload on a link. Resolves with its table row, and whether it meets the goals. */
async function rowOf(link, recoveries) {
  const seconds = await recoveries;
  const load = link[0] === 'gateway' ? CROWDED : FAR;
  const { fits, rates, growth } = await withLink(link, load.clients, (all) => loads(load, all));
  const share = rates[2] / Math.max(fits, ...rates);
  const cells = [
    ...seconds.map((one) => (one === Infinity ? 'never' : one.toFixed(1))),
    ...[fits, ...rates].map(Math.round),
    `${Math.round(100 * share)} %`,
    Math.round(growth),
  ];
  const isBack = seconds.every((one) => one <= RECOVERY_GOAL_S);
  return { cells, isMet: isBack && share >= LOAD_GOAL && growth <= GROWTH_GOAL_MB };
}

const print = (cells) => console.log(`| ${cells.join(' | ')} |`);
const heads = ['Link', ...Object.keys(FAULTS), 'fits', '1×', '3×', '10×', 'of the best', 'MB'];
print(heads);
print(heads.map(() => '---'));
const pattern = new RegExp(process.env.ONLY ?? '', 'i');
const names = Object.keys(LINKS).filter((name) => pattern.test(name));
const [missed, recoveries] = [[], {}];
const twoAtOnce = ([...waiting], work) => {
  const takeTurns = async () => {
    while (waiting.length > 0) await work(waiting.shift());
  };
  return Promise.all([takeTurns(), takeTurns()]);
};
const printRow = async (name) => {
  const row = rowOf(LINKS[name], recoveries[name]);
  const { cells, isMet } = await row.catch((error) => ({ cells: [error] }));
  print([name, ...cells]);
  if (!isMet) missed.push(name);
};
// Test the faults first, since starting their many processes would stall a workload's proxies.
await twoAtOnce(names, (name) => {
  recoveries[name] = recoveriesOf(LINKS[name]);
  return recoveries[name].catch(() => undefined);
});
// These loads need half a core or more, so they run alone.
const heavy = names.filter((name) => /^A gateway|to nodes/.test(name));
const light = names.filter((name) => !heavy.includes(name));
await twoAtOnce(light, printRow);
for (const name of heavy) await printRow(name);
if (missed.length > 0) console.log(`A goal is missed by: ${missed.join('; ')}`);
process.exit(missed.length > 0 ? 1 : 0);
