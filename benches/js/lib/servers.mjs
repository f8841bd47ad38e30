/** Starts and stops the benchmarked server processes, and reads their CPU time and memory. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import net from 'node:net';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const run = promisify(execFile);
const bridge = fileURLToPath(new URL('bridge.mjs', import.meta.url));
/** The unit of the CPU times in /proc: 10 ms, on every machine. */
const TICK_NS = 1e7;

/** Returns the version of redis-server. */
export async function redisVersion() {
  const { stdout } = await run('redis-server', ['--version']);
  return /v=(\S+)/.exec(stdout)[1];
}

/** A benchmarked server: one process, or two for Redis behind a bridge. */
export class Server {
  #children = [];
  /** Its RESP port, and its WebSocket URL. */
  respPort;
  ws;

  /**
   * Starts `who`: 'tidecache-node', 'tidecache-node of 2 threads', 'redis-server' or 'redis-server
   * by a bridge'.
   */
  static async start(who, program) {
    const server = new Server();
    try {
      const [, threads = '1'] = / of (\d+) threads$/.exec(who) ?? [];
      const isOurs = who.startsWith('tidecache-node');
      await (isOurs ? server.#ours(program, threads) : server.#redis(who));
    } catch (error) {
      await server.stop();
      throw error;
    }
    return server;
  }

  /** Resolves with the CPU time of all its processes so far, in nanoseconds. */
  async cpuNs() {
    const times = this.#children.map(async ({ pid }) => {
      const words = (await readFile(`/proc/${pid}/stat`, 'utf8')).split(') ')[1].split(' ');
      return (Number(words[11]) + Number(words[12])) * TICK_NS;
    });
    return (await Promise.all(times)).reduce((sum, time) => sum + time, 0);
  }

  /** Resolves with the resident memory of its first process, in bytes. */
  async memory() {
    const status = await readFile(`/proc/${this.#children[0].pid}/status`, 'utf8');
    return Number(/^VmRSS:\s*(\d+) kB/m.exec(status)[1]) * 1024;
  }

  /** Kills its processes, and waits for them to exit. */
  async stop() {
    await Promise.all(
      this.#children.map(async (child) => {
        if (child.exitCode !== null || child.signalCode !== null) return;
        child.kill('SIGKILL');
        await once(child, 'exit');
      }),
    );
  }

  #spawn(program, args, pipe) {
    const stdio = ['ignore', 'ignore', 'ignore'];
    stdio[pipe] = 'pipe';
    const child = spawn(program, args, { stdio });
    this.#children.push(child);
    return createInterface({ input: child.stdio[pipe] });
  }

  async #ours(program, threads) {
    const address = '127.0.0.1:0';
    const weight = String(2 ** 30);
    const args = ['--listen', address, '--ws', address, '--max-entries', '2000000'];
    const more = ['--max-weight', weight, '--threads', threads];
    const lines = this.#spawn(program, [...args, ...more], 2);
    const at = {};
    for await (const line of lines) {
      const { event, speaks, at: where } = JSON.parse(line);
      if (event === 'listening') at[speaks] = where;
      if (at.resp !== undefined && at.ws !== undefined) break;
    }
    this.respPort = Number(at.resp.split(':').at(-1));
    this.ws = `ws://${at.ws}`;
  }

  async #redis(who) {
    const port = await freePort();
    const saved = ['--save', '', '--appendonly', 'no', '--bind', '127.0.0.1'];
    const lines = this.#spawn('redis-server', ['--port', String(port), ...saved], 1);
    for await (const line of lines) if (line.includes('Ready to accept')) break;
    this.respPort = port;
    if (who === 'redis-server') return;
    for await (const line of this.#spawn(process.execPath, [bridge, String(port)], 1)) {
      this.ws = `ws://127.0.0.1:${line}`;
      break;
    }
  }
}

async function freePort() {
  const server = net.createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  server.close();
  await once(server, 'close');
  return port;
}
