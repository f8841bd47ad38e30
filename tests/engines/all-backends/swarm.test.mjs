/**
 * The swarm test of `DistributedCache` on real servers. A seed fixes the calls, but not their
 * timing. If sqlite.test.mjs sets `ONLY_BACKEND` to a SQLite library, it runs on SQLite instead.
 */
import process from 'node:process';
import { test } from 'node:test';

import '../../lib/untracked.mjs';
import { DistributedCache as LiteCache } from '../../../pkg/cluster-lite.js';
import { planOf } from '../../lib/cluster/swarm/plan.mjs';
import { runPlan, simpler } from '../../lib/cluster/swarm/run.mjs';
import { longer } from '../../lib/random.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { poolAt, Postgres } from '../../lib/servers/postgres.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { newFile, OPENERS } from '../../lib/servers/sqlite.mjs';
import { runSwarm } from '../../lib/swarm.mjs';
import { TODAY } from '../lib/backends.mjs';

const { DistributedCache, natsEngine, postgresEngine, redisEngine, sqliteEngine } = TODAY;
const { ONLY_BACKEND } = process.env;

const REDIS = {
  name: 'Redis',
  reportsChanges: true,
  start: () => RedisServers.start(PROGRAMS.redis),
  engine({ port }, id, { variant = 0 }, defer) {
    const { client, end } = Object.values(LIBRARIES)[variant].single(port);
    defer(end);
    return redisEngine({ client, prefix: `${id}:` });
  },
};

const POSTGRES = {
  name: 'PostgreSQL',
  canEvict: true,
  start: () => Postgres.start(),
  engine({ port }, table, { tiny, variant = 0 }, defer) {
    const pool = poolAt(port);
    defer(() => pool.end());
    return postgresEngine({ pool, table, maxSize: tiny, maxConnections: [4, 1, 10][variant] });
  },
};

const NATS = {
  name: 'NATS',
  reportsChanges: true,
  canList: false,
  shortTtl: 1000,
  waitMs: 200,
  start: () => NatsServers.start(),
  engine: ({ servers: [{ webPort }] }, bucket) =>
    natsEngine({ servers: `ws://127.0.0.1:${webPort}`, bucket, storage: 'memory', maxBytes: 4e6 }),
};

const SQLITE = {
  name: 'SQLite',
  canEvict: true,
  start: () => ({ path: newFile(), stop() {} }),
  engine: ({ path }, id, { tiny }) =>
    sqliteEngine({ path: `${path}.${id}`, open: OPENERS[ONLY_BACKEND], maxSize: tiny }),
};

let places = 0;

function backendOf(kind, server) {
  const place = (config, defer) => {
    const id = `place_${places++}`;
    const Cache = config.lite ? LiteCache : DistributedCache;
    return (options) => ({
      cache: new Cache({ engine: kind.engine(server, id, config, defer), ...options }),
    });
  };
  return { isEngine: true, canList: true, shortTtl: 15, waitMs: 20, ...kind, place };
}

for (const kind of ONLY_BACKEND in OPENERS ? [SQLITE] : [REDIS, POSTGRES, NATS]) {
  test(`features keep their rules in combination, on ${kind.name}`, async (t) => {
    const server = await kind.start();
    t.after(() => server.stop());
    const backend = backendOf(kind, server);
    const counts = {};
    await runSwarm(longer(4, 200), {
      planOf: (random) => planOf(random, backend),
      run: (plan) => runPlan(backend, plan, counts),
      simpler,
      maxRuns: 100,
    });
    t.diagnostic(JSON.stringify(counts));
  });
}
