/** The Rust client beside the JavaScript one, and beside the crate `redis` at one redis-server. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { crateVersions } from './native-program.mjs';
import { redisVersion, Server } from './node-servers.mjs';
import { printHead, printTable } from './report.mjs';
import { runNode, runRounds } from './rounds.mjs';
import { compare, median } from './statistics.mjs';

const run = promisify(execFile);
const root = fileURLToPath(new URL('../..', import.meta.url));
const script = fileURLToPath(new URL('rust-client-cell.mjs', import.meta.url));

const ABOUT = `1,000 keys with values of 100 characters and a TTL; 1 or 64 calls under way. Client and servers share the
machine's cores. 'k/s': thousands of calls a second. 'CPU': microseconds of the client's process a call.
Ratios are of calls a second, in the same round: above 1 the Rust client makes more.`;

const CRATE = 'crate redis';
/** `twin` is the JavaScript client of the same servers. */
const CONTESTANTS = {
  '3 nodes': { kind: 'nodes', nodes: 3, twin: 'JS, 3 nodes' },
  '3 nodes, 2 threads': { kind: 'nodes', nodes: 3, threads: 2, twin: 'JS, 3 nodes' },
  '1 node': { kind: 'nodes', nodes: 1, twin: 'JS, 1 node' },
  Redis: { kind: 'engine', twin: 'JS, Redis' },
  [CRATE]: { kind: 'redis' },
  'JS, 3 nodes': { kind: 'nodes', nodes: 3, isJs: true },
  'JS, 1 node': { kind: 'nodes', nodes: 1, isJs: true },
  'JS, Redis': { kind: 'engine', isJs: true },
};
const HEADS = ['Rust client', 'k/s', 'CPU', 'JS k/s', 'JS CPU', 'against JS', 'against the crate'];

/** Measures the clients and returns what to write into the JSON file. */
export async function runRustClient(options) {
  const { rounds, quick, onProgress, pattern } = options;
  const programs = await build(onProgress);
  const cells = ['get', 'set']
    .flatMap((op) => [1, 64].map((tasks) => ({ op, tasks, ms: quick ? 500 : 2000 })))
    .map((parameters) => ({
      name: `${parameters.op} × ${parameters.tasks}`,
      parameters,
      contestants: Object.keys(CONTESTANTS),
    }))
    .filter(({ name }) => pattern.test(name));
  const measure = (parameters, environment) => measureOne(programs, parameters, environment);
  const part = 'rust-client';
  const results = await runRounds({ ...options, part, measure, cells, count: rounds });
  printHead(part, ABOUT);
  const rows = cells.flatMap(({ name }, at) => rowsOf(name, results[at]));
  const { redis } = await crateVersions(['redis']);
  const versions = { 'redis-server': await redisVersion(), [CRATE]: redis };
  return { about: ABOUT, versions, tables: [printTable(HEADS, rows)], results };
}

/** Returns the paths of the benchmark and of the server, by their names. */
async function build(onProgress) {
  onProgress('building benches/client.rs and tidecache-node');
  const words = 'bench --quiet --features node,redis --bench client --no-run'.split(' ');
  const options = { cwd: root, maxBuffer: 2 ** 28 };
  const { stdout } = await run('cargo', [...words, '--message-format=json'], options);
  const lines = stdout.trim().split('\n');
  const built = lines.map((line) => JSON.parse(line)).filter(({ executable }) => executable);
  return Object.fromEntries(built.map(({ target, executable }) => [target.name, executable]));
}

/** Runs one contestant with servers of its own. */
async function measureOne(programs, { who, op, tasks, ms }, environment) {
  const { kind, nodes, threads = 1, isJs = false } = CONTESTANTS[who];
  const servers = [];
  try {
    while (servers.length < (nodes ?? 1)) {
      const name = nodes === undefined ? 'redis-server' : 'tidecache-node';
      servers.push(await Server.start(name, programs['tidecache-node']));
    }
    const urls = servers.map(({ ws, respPort }) => ws ?? `redis://127.0.0.1:${respPort}`);
    if (isJs) return await runNode(script, { kind, urls, op, tasks, ms }, environment);
    const { stdout } = await run(programs.client, [kind, urls, op, tasks, threads, ms].map(String));
    return JSON.parse(stdout);
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
  }
}

function rowsOf(name, rounds) {
  const middle = (who, field) => median(rounds.map((round) => round[who][field]));
  const figures = (who) =>
    who === undefined
      ? ['', '']
      : [1e6 / middle(who, 'wallNs'), middle(who, 'cpuNs') / 1e3].map((one) => one.toFixed(1));
  const ratio = (who, peer) => {
    const found = peer && peer !== who && compare(rounds, who, peer, 'wallNs');
    if (!found) return '';
    return `${found.median.toFixed(2)} (${found.least.toFixed(2)}-${found.greatest.toFixed(2)})`;
  };
  return Object.entries(CONTESTANTS)
    .filter(([, { isJs }]) => !isJs)
    .map(([who, { twin }]) => [
      `${name}, ${who}`,
      ...figures(who),
      ...figures(twin),
      ratio(who, twin),
      ratio(who, CRATE),
    ]);
}
