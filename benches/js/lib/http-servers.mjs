/** Measures the CPU time per request of HTTP servers, each of which runs in its own process. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const inRoot = (file) => fileURLToPath(new URL(`../../../${file}`, import.meta.url));
export const versionIn = (folder) =>
  JSON.parse(readFileSync(path.join(folder, 'package.json'))).version;

const CONNECTIONS = 16;
const WARM_UP_ROUNDS = 5;
const REQUESTS = 2_000;

/** The headers of a browser's request. */
export const BROWSER = {
  accept: 'application/json, text/plain, */*',
  'accept-encoding': 'gzip, deflate, br, zstd',
  'accept-language': 'en-US,en;q=0.9',
  cookie: 'theme=dark; visitor=6f1c2a9e0b7d4c3f8a5e',
  referer: 'https://shop.example/items',
  'sec-ch-ua': '"Chromium";v="140", "Not=A?Brand";v="24"',
  'sec-ch-ua-mobile': '?0',
  'sec-ch-ua-platform': '"Linux"',
  'sec-fetch-dest': 'empty',
  'sec-fetch-mode': 'cors',
  'sec-fetch-site': 'same-origin',
  'user-agent': 'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/140.0.0.0 Safari/537.36',
};

/** Returns the installed versions of frameworks, by their names. */
export function versionsOf(names) {
  const installed = inRoot('target/adapters/node_modules');
  if (!existsSync(installed)) throw new Error('the frameworks are missing: cargo xtask setup');
  return Object.fromEntries(names.map((name) => [name, versionIn(path.join(installed, name))]));
}

/** Measures the servers in turns, and stops them. Resolves with the rounds of each case. */
export async function measure(cells, servers, { rounds, onProgress }) {
  const results = cells.map(() => []);
  try {
    await Promise.all(servers.map((server) => server.start()));
    for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
      servers.reverse();
      for (const [at, cell] of cells.entries()) {
        onProgress(`round ${round + 1}: ${cell.name}`);
        const measured = {};
        for (const server of servers.filter(({ who }) => cell.contestants?.includes(who) ?? true)) {
          measured[server.who] = await server.run(cell);
        }
        if (round >= WARM_UP_ROUNDS) results[at].push(measured);
      }
    }
  } finally {
    onProgress('');
    for (const server of servers) server.stop();
  }
  return results;
}

/** The process of a server, and the connections to it. */
export class Server {
  #agent = new http.Agent({ keepAlive: true });
  #ended = new AbortController();
  #child;
  #port;

  constructor(who, parameters, script) {
    this.who = who;
    this.#child = fork(fileURLToPath(script), [JSON.stringify(parameters)]);
    this.#child.once('exit', () => this.#ended.abort());
  }

  async start() {
    this.#port = await this.#message();
  }

  async run(cell) {
    const count = cell.requests ?? REQUESTS;
    let [sent, hits] = [0, 0];
    const send = async () => {
      while (sent++ < count) if (await this.#isHit(cell)) hits += 1;
    };
    const began = await this.#cpuNs();
    await Promise.all(Array.from({ length: CONNECTIONS }, send));
    const expected = cell.isHit && !['no cache', 'apicache'].includes(this.who) ? count : 0;
    if (Math.abs(hits - expected) > 1) throw new Error(`${cell.name}: ${hits} hits of ${count}`);
    return { cpuNs: ((await this.#cpuNs()) - began) / count };
  }

  stop() {
    this.#agent.destroy();
    if (this.#child.connected) this.#child.disconnect();
  }

  async #isHit({ target, headers }) {
    const to = { host: '127.0.0.1', port: this.#port, path: target(), headers, agent: this.#agent };
    const [response] = await once(http.get(to), 'response');
    if (response.statusCode !== 200) throw new Error(`${to.path}: status ${response.statusCode}`);
    await once(response.resume(), 'end');
    return /;hit/.test(response.headers['cache-status']);
  }

  async #cpuNs() {
    this.#child.send('');
    const { user, system } = await this.#message();
    return (user + system) * 1e3;
  }

  async #message() {
    return (await once(this.#child, 'message', { signal: this.#ended.signal }))[0];
  }
}
