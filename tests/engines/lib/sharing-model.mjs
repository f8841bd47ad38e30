/**
 * A seeded model of an application that shares its Redis client with a cache.
 *
 * Two clients with the same settings go through the same calls, outages and failovers. Only the
 * `shared` one has a cache; `alone` shows what the application would get without it. The rules:
 *
 * 1. A call of the application that succeeds on `alone` succeeds on `shared`.
 * 2. The cache starts the retry strategy once in an outage, and once more for each 30 s of it. A
 *    command waits only while that strategy runs, so this bounds the waiting.
 * 3. The application's `connect()` never finds its client "already" open.
 * 4. A client that the application has closed stays closed.
 * 5. Pending deletes arrive once Redis is back, and a reset leaves the client usable.
 * 6. At the end no connection is left, and this process exits by itself.
 *
 * It is a program: the arguments are the folder of the package, the library and the seeds. The
 * seeds run concurrently, each with its own servers, and each prints a line of JSON.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';

import { Random } from '../../lib/random.mjs';
import { ManagedRedis } from '../../lib/servers/managed-redis.mjs';
import { letTimePass, LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const [folder, libraryName, ...seeds] = process.argv.slice(2);
const importFile = (file) => import(pathToFileURL(path.join(folder, file)).href);
const { DistributedCache } = await importFile('cluster.js');
const { redisEngine } = await importFile('redis.js');

const host = '127.0.0.1';
const STEPS = 24;
const CONCURRENT_SEEDS = 20;
/** The pause of a retry strategy. */
const RETRY_MS = 60;
/** Longer than the cache pauses between its attempts to connect. */
const IDLE_MS = 1300;
/**
 * For how long failed probes keep the cache from connecting the client. docs/distributed/redis.md:
 * "The cache reconnects it if it has stopped retrying".
 */
const PROBING_MS = 30_000;

/**
 * The client libraries. `create` takes a function that returns the delay after the nth failed
 * attempt to connect, or `undefined` to give up.
 */
const LIBRARIES = {
  async 'node-redis'() {
    const template = (await import('redis')).createClient();
    return {
      create: (port, name, pauseAfter, hasQueue) =>
        template.duplicate({
          name,
          disableOfflineQueue: !hasQueue,
          commandOptions: { timeout: LONG_TIMEOUT_MS },
          socket: {
            host,
            port,
            connectTimeout: LONG_TIMEOUT_MS,
            reconnectStrategy: (retries) => pauseAfter(retries + 1) ?? false,
          },
        }),
      isStopped: (client) => !client.isOpen,
      isReady: (client) => client.isReady,
      connects: [(client) => client.connect()],
      abrupt: ['destroy', 'disconnect'],
      graceful: ['close', 'quit'],
    };
  },
  async ioredis() {
    const { Redis } = await import('ioredis');
    const withCallback = (client) =>
      new Promise((resolve, reject) => {
        client.connect((error) => (error ? reject(error) : resolve()));
      });
    return {
      create: (port, name, pauseAfter, hasQueue) =>
        new Redis({
          host,
          port,
          connectionName: name,
          lazyConnect: true,
          enableOfflineQueue: hasQueue,
          connectTimeout: LONG_TIMEOUT_MS,
          maxRetriesPerRequest: null,
          retryStrategy: (times) => pauseAfter(times) ?? null,
        }),
      isStopped: (client) => client.status === 'end' || client.status === 'wait',
      isReady: (client) => client.status === 'ready',
      connects: [(client) => client.connect(), withCallback],
      abrupt: ['disconnect'],
      graceful: ['quit'],
    };
  },
};
const library = await LIBRARIES[libraryName]();

/** Resolves with `'ok'`, or with the message of the error. */
async function outcomeOf(call) {
  try {
    await call();
    return 'ok';
  } catch (error) {
    return error.message;
  }
}

/** The application's client, and what has happened to it. */
class App {
  /** How often its retry strategy has given up in this outage, and how often it may. */
  runs = 0;
  runsMax = Infinity;
  connections = 0;

  constructor(port, name, retries, hasQueue) {
    const pauseAfter = (failures) => {
      if (failures <= retries) return RETRY_MS;
      this.runs++;
      return undefined;
    };
    this.client = library.create(port, name, pauseAfter, hasQueue);
    this.client.on('error', () => undefined);
    this.client.on('connect', () => this.connections++);
  }

  get isStopped() {
    return library.isStopped(this.client);
  }

  get isReady() {
    return library.isReady(this.client);
  }
}

/** One seed. Each step returns false, and does nothing, if it does not fit the state. */
class Model {
  history = [];
  isUp = true;
  outageAt = 0;
  /** After the application has closed its clients: how many connections `shared` had made. */
  closedAt = undefined;
  /** The keys of deletes that were left pending. */
  pendingKeys = [];
  /** The comparisons of commands that wait for the end of an outage. */
  waiting = [];
  keys = 0;

  constructor(seed, redis) {
    this.random = new Random(seed);
    this.redis = redis;
    const retries = this.random.pick([0, 0, 2, 2, 4, Infinity]);
    const hasQueue = this.random.happens(0.8);
    this.raceShare = this.random.pick([0, 0.7]);
    this.givesUp = retries < Infinity;
    this.history.push(`${retries} retries, ${hasQueue ? 'with' : 'no'} offline queue`);
    this.alone = new App(redis.port, 'alone', retries, hasQueue);
    this.shared = new App(redis.port, 'shared', retries, hasQueue);
    this.apps = [this.alone, this.shared];
    this.cache = new DistributedCache({
      engine: redisEngine({ client: this.shared.client, prefix: 'cache:' }),
      whenUnavailable: 'load',
      timeout: 300,
      logger: { error() {} },
    });
  }

  async run() {
    const steps = ['connect', 'command', 'command', 'read', 'remove', 'remove', 'idle', 'idle'];
    steps.push('outage', 'outage', 'recover', 'failover', 'close');
    await this.#take('connect');
    for (let taken = 0; taken < STEPS;) {
      if (await this.#take(this.random.pick(steps))) taken++;
    }
    await this.#take('shutDown');
  }

  async #take(step) {
    this.history.push(step);
    if ((await this[step]()) === false) {
      this.history.pop();
      return false;
    }
    this.#checkRuns();
    const { connections, isStopped } = this.shared;
    const staysClosed = isStopped && connections === this.closedAt;
    assert.ok(this.closedAt === undefined || staysClosed, 'a closed client was opened');
    return true;
  }

  #checkRuns() {
    const { runs, runsMax } = this.shared;
    const extraRuns = Math.floor((performance.now() - this.outageAt) / PROBING_MS);
    assert.ok(runs <= runsMax + extraRuns, 'the cache has restarted the retry strategy');
  }

  #inBoth(call) {
    return Promise.all(this.apps.map(({ client }) => outcomeOf(() => call(client))));
  }

  #compare([alone, shared]) {
    assert.ok(alone !== 'ok' || shared === 'ok', `only with the cache: ${shared}`);
  }

  /** Resolves when no client is between two states. A client that never gives up may retry. */
  #untilSettled() {
    const isSettled = (app) => (this.isUp ? app.isReady : !this.givesUp && !app.isReady);
    return until('the clients have settled', () => {
      this.#checkRuns();
      return this.apps.every((app) => app.isStopped || isSettled(app));
    });
  }

  async connect() {
    if (!this.alone.isStopped || !(this.isUp || this.givesUp)) return false;
    const connect = this.random.pick(library.connects);
    // This read lets the cache connect the client before the application does.
    const reading = this.random.happens(this.raceShare) ? this.cache.get('k') : undefined;
    this.closedAt = undefined;
    this.shared.runsMax++;
    const outcomes = await this.#inBoth(connect);
    assert.ok(!outcomes[1].includes('already'), `connect() rejects: ${outcomes[1]}`);
    this.#compare(outcomes);
    await reading;
    await this.#untilSettled();
  }

  async command() {
    const outcomes = this.#inBoth((client) => client.get('session'));
    if (this.isUp || this.givesUp) {
      this.#compare(await outcomes);
    } else {
      this.waiting.push(outcomes);
    }
  }

  async read() {
    assert.equal(await this.cache.getOrSet(`row:${this.random.below(3)}`, () => 'row'), 'row');
  }

  async remove() {
    const key = `old:${this.keys++}`;
    await this.redis.servers[0].says(`SET cache:${key} old`, (text) => text.startsWith('+OK'));
    await this.cache.delete(key);
    this.pendingKeys.push(key);
  }

  async idle() {
    if (this.cache.getStats().debts === 0) return false;
    await letTimePass(IDLE_MS);
  }

  async outage() {
    if (!this.isUp) return false;
    await this.#untilSettled();
    // The loss of a connection starts the strategy too.
    this.shared.runsMax = this.shared.isStopped ? 1 : 2;
    this.shared.runs = 0;
    this.isUp = false;
    this.outageAt = performance.now();
    this.redis.line.reset();
    await this.#untilSettled();
  }

  async recover() {
    if (this.isUp) return false;
    // Let attempts to connect that began during the outage fail before Redis comes back.
    while (this.givesUp && !this.shared.isStopped) await this.#untilSettled();
    this.isUp = true;
    this.shared.runsMax = Infinity;
    this.redis.line.mend();
    for (const outcomes of await Promise.all(this.waiting.splice(0))) {
      // On a retry, node-redis may send its queued commands with the handshake, and so lose them by
      // chance. That happens without a cache too, so the two clients cannot be compared.
      if (!/ECONNRESET|EPIPE|Socket closed/.test(outcomes[1])) this.#compare(outcomes);
    }
    if (!this.givesUp) await this.#untilSettled();
    if (this.closedAt === undefined && this.random.happens(0.5)) await this.#untilDelivered();
  }

  async #untilDelivered() {
    await until('no delete is pending', () => this.cache.getStats().debts === 0);
    for (const key of this.pendingKeys.splice(0)) {
      await this.redis.servers[0].says(`EXISTS cache:${key}`, (text) => {
        assert.match(text, /^:0/, 'a pending delete is lost');
        return true;
      });
    }
  }

  /** The old master keeps its connections as a replica, until the cache resets its client. */
  async failover() {
    if (!this.isUp || !this.shared.isReady) return false;
    await this.#untilDelivered();
    await this.redis.failOver();
    const [, old] = this.redis.servers;
    const { connections } = this.shared;
    await until('the cache has reset the connection', async () => {
      if (!this.shared.isReady || this.shared.connections > connections) return true;
      // With `'fail'`, the write leaves no pending delete, which would reconnect the client.
      await outcomeOf(() => this.cache.set('k', 1, { whenUnavailable: 'fail' }));
      await letTimePass(RETRY_MS);
    });
    await old.says('CLIENT LIST', (text) => !text.includes('name=shared'));
    await letTimePass(RETRY_MS);
    assert.ok(!this.shared.isStopped, 'the reset has left the client closed');
    await this.#untilSettled();
  }

  async close() {
    if (this.closedAt !== undefined) return false;
    // Without a connection, a graceful close of a client that still retries waits for Redis.
    const isRetrying = !this.alone.isStopped && !this.alone.isReady;
    const method = this.random.pick([...library.abrupt, ...(isRetrying ? [] : library.graceful)]);
    this.history.push(`(${method})`);
    // The cache may be connecting at this moment.
    const reads = this.random.happens(0.5) && !this.cache.closed;
    const reading = reads ? this.cache.get('k') : undefined;
    this.#compare(await this.#inBoth((client) => client[method]()));
    await reading;
    await until('the clients are closed', () => this.apps.every((app) => app.isStopped));
    // node-redis notices the close only after the pause before its next retry.
    await letTimePass(2 * RETRY_MS);
    this.closedAt = this.shared.connections;
  }

  async shutDown() {
    if (this.random.happens(0.5)) {
      await this.close();
    } else if (this.closedAt === undefined && this.random.happens(0.7)) {
      await this.recover();
      await this.#untilDelivered();
    }
    await this.cache.close();
    await this.close();
    this.redis.line.mend();
    await letTimePass(IDLE_MS);
    for (const server of this.redis.servers) {
      await server.says('CLIENT LIST', (text) => !text.includes('name=shared'));
    }
  }
}

let hasFailed = false;

async function runSeed(seed) {
  const redis = await ManagedRedis.start();
  const model = new Model(seed, redis);
  const outcome = await outcomeOf(() => model.run());
  console.log(JSON.stringify({ seed, outcome, history: model.history.join(', ') }));
  hasFailed ||= outcome !== 'ok';
  await redis.stop();
}

async function runSeeds() {
  while (seeds.length > 0) await runSeed(Number(seeds.shift()));
}

await Promise.all(Array.from({ length: CONCURRENT_SEEDS }, runSeeds));
// A seed that has failed has not closed its clients.
if (hasFailed) process.stdout.write('', () => process.exit(1));
