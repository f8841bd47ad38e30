/**
 * A shop in two processes on real PostgreSQL and Redis, its visitors, and the outages of its Redis.
 * A benchmark measures it, and tests/engines/redis/outages.soak.test.mjs checks its answers.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rm } from 'node:fs/promises';
import http from 'node:http';
import path from 'node:path';
import { json } from 'node:stream/consumers';

import { seeded, zipf } from '../keys.mjs';
import { freeze } from '../servers/freeze.mjs';
import { project } from '../servers/postgres.mjs';
import { PROGRAMS, RedisServers } from '../servers/redis-servers.mjs';
import { until } from '../wait.mjs';

const APP = await readFile(new URL('app.mjs', import.meta.url), 'utf8');
const PRODUCTS_PER_SHELF = 10;
const REQUESTS_PER_WRITE = 100;
const SHELF_SHARE = 0.2;

/** How each outage of a server begins and ends. */
export const OUTAGES = {
  paused: {
    begin: (server) => freeze(server.child),
    end: async (server) => server.child.kill('SIGCONT'),
  },
  'killed, empty': {
    begin: (server) => server.stop('SIGKILL'),
    end: (server) => server.start(),
  },
  'shut down, snapshot': {
    begin: (server) => Promise.all([server.ask('SHUTDOWN', 'SAVE'), server.ended]),
    async end(server) {
      await server.start();
      // A later restart would bring back values that were removed since.
      await rm(path.join(server.folder, `${server.port}.rdb`));
    },
  },
};

/** The processes, their Redis, and all that they have answered. Times are `performance.now()`. */
export class Shop {
  /** The requests that have ended: `{ dueAt, endedAt, rows }`, or with `error` for `rows`. */
  answers = [];
  #agent = new http.Agent({ keepAlive: true, maxSockets: 256 });
  /** A separate agent for the test's own requests, so that they never queue behind visitors. */
  #control = new http.Agent({ keepAlive: true });
  #apps = [];
  #sent = 0;
  /** The acknowledged writes of each product: `{ version, endedAt }`. */
  #writes;
  #random;
  #nextId;

  /**
   * Fills `table` anew and starts the rest, Redis too unless `servers` are passed. `app` has the
   * parameters of app.mjs.
   */
  static async start(postgres, { products, seed, servers, table = 'products', ...app }) {
    await postgres.query(`
      drop table if exists ${table};
      create table ${table} as
        select id, id % ${products / PRODUCTS_PER_SHELF} as shelf, 'Product ' || id as name,
          19.90 as price, now() as changed, 0 as version
        from generate_series(0, ${products - 1}) as id;
      create unique index on ${table} (id);
      create index on ${table} (shelf);
      analyze ${table}`);
    const shop = new Shop(products, seed, servers ?? (await RedisServers.start(PROGRAMS.redis)));
    try {
      const parameters = { ...app, table, databaseUrl: postgres.url, redisPort: shop.servers.port };
      await Promise.all([shop.#startApp(parameters), shop.#startApp(parameters)]);
      await shop.untilAll('/health');
      return shop;
    } catch (error) {
      await shop.stop();
      throw error;
    }
  }

  constructor(products, seed, servers) {
    this.servers = servers;
    [this.redis] = servers.servers;
    this.#writes = Array.from({ length: products }, () => []);
    this.#random = seeded(seed);
    this.#nextId = zipf(products, 0.9, this.#random);
  }

  /** Sends the next request of a visitor to one of the processes; never rejects. */
  visit(dueAt = performance.now()) {
    const app = this.#apps[Math.floor(2 * this.#random())];
    const id = this.#nextId();
    if (++this.#sent % REQUESTS_PER_WRITE === 0) {
      return this.#record(app, 'PUT', `/products/${id}`, dueAt);
    }
    const isShelf = this.#random() < SHELF_SHARE;
    const list = this.#sent % 2 === 0 ? 'shelves' : 'pages';
    const route = isShelf ? `/${list}/${id % this.#shelves}` : `/products/${id}`;
    return this.#record(app, 'GET', route, dueAt);
  }

  /** Reads every product, shelf and page from each process in turn; resolves with the answers. */
  async readAll() {
    const routes = [
      ...this.#writes.map((_, id) => `/products/${id}`),
      ...Array.from({ length: this.#shelves }, (_, id) => `/shelves/${id}`),
      ...Array.from({ length: this.#shelves }, (_, id) => `/pages/${id}`),
    ];
    const answers = [];
    for (const app of this.#apps) {
      for (const route of routes) {
        answers.push(await this.#record(app, 'GET', route, performance.now()));
      }
    }
    return answers;
  }

  /** Whether an answer is older than a write that had ended `graceMs` before it. */
  isOutdated({ rows = [], endedAt }, graceMs) {
    return rows.some(({ id, version }) =>
      this.#writes[id].some(
        (write) => write.version > version && write.endedAt < endedAt - graceMs,
      ),
    );
  }

  /** Resolves with the answer of each process to `/health`, `/connected` or `/counts`. */
  askAll(route) {
    return Promise.all(this.#apps.map((app) => ask(app, 'GET', route, this.#control)));
  }

  /** Resolves when both processes answer `true`. */
  untilAll(route) {
    return until(`${route} is true`, async () => (await this.askAll(route)).every(Boolean));
  }

  /** Resolves with the queries and the CPU time of both processes so far. */
  async counts() {
    const [one, other] = await this.askAll('/counts');
    return { queries: one.queries + other.queries, cpuUs: one.cpuUs + other.cpuUs };
  }

  async stop() {
    this.#agent.destroy();
    this.#control.destroy();
    for (const { child } of this.#apps) child.kill('SIGKILL');
    await Promise.all([...this.#apps.map(({ ended }) => ended), this.servers.stop()]);
  }

  get #shelves() {
    return this.#writes.length / PRODUCTS_PER_SHELF;
  }

  async #startApp(parameters) {
    const words = ['--input-type=module', '--eval', APP, JSON.stringify(parameters)];
    const stdio = ['ignore', 'ignore', 'pipe', 'ipc'];
    const child = spawn(process.execPath, words, { cwd: project, stdio });
    const app = { child, ended: once(child, 'close'), log: '' };
    this.#apps.push(app);
    child.stderr
      .setEncoding('utf8')
      .on('data', (text) => (app.log = (app.log + text).slice(-2000)));
    const failed = app.ended.then(() => Promise.reject(new Error(`the app has ended: ${app.log}`)));
    [app.port] = await Promise.race([once(child, 'message'), failed]);
  }

  async #record(app, method, route, dueAt) {
    const answer = await ask(app, method, route, this.#agent).then(
      (rows) => ({ dueAt, endedAt: performance.now(), rows }),
      (error) => ({ dueAt, endedAt: performance.now(), error }),
    );
    if (method === 'PUT' && answer.rows !== undefined) {
      const [{ id, version }] = answer.rows;
      this.#writes[id].push({ version, endedAt: answer.endedAt });
    }
    this.answers.push(answer);
    return answer;
  }
}

/** Resolves with the JSON of a response; rejects unless its status is 200. */
async function ask(app, method, route, agent) {
  try {
    // Both processes get one `Host`, as behind a load balancer, and so share their pages.
    const options = { method, agent, headers: { host: 'shop.test' } };
    const request = http.request(`http://127.0.0.1:${app.port}${route}`, options);
    const [response] = await once(request.end(), 'response');
    if (response.statusCode === 200) return await json(response);
    throw new Error(`status ${response.resume().statusCode}`);
  } catch (cause) {
    throw new Error(`${method} ${route}: ${cause.message}\n${app.log}`, { cause });
  }
}
