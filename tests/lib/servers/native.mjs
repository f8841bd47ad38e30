/** Builds, starts, queries and stops `tidecache-node`, the native server. */
import { execFileSync, spawn } from 'node:child_process';
import net from 'node:net';
import path from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

import { until } from '../wait.mjs';

export const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The server's binary: `TIDECACHE_NODE`, or else built here. */
export const program = process.env.TIDECACHE_NODE ?? build();

function build() {
  const words = ['build', '--quiet', '--features', 'node', '--bin', 'tidecache-node'];
  execFileSync('cargo', words, { cwd: root, stdio: 'inherit' });
  return path.join(
    process.env.CARGO_TARGET_DIR ?? path.join(root, 'target'),
    'debug/tidecache-node',
  );
}

const children = new Set();
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')));

/** A running server. */
export class Native {
  /** All lines of its log. */
  lines = [];
  /** `HOST:PORT` by protocol. */
  at = {};

  constructor(child) {
    this.child = child;
    this.ended = new Promise((resolve) => {
      // Unlike `exit`, `close` fires only after the whole log has been read.
      child.once('close', (code, signal) => {
        children.delete(child);
        resolve({ code, signal });
      });
    });
  }

  /**
   * Starts a server with these flags. It has one listener for RESP and one for all of HTTP.
   * `lines` gets its log, for a test that reads it before the server listens.
   */
  static async start(options = {}) {
    const { flags = [], env = {}, web = '127.0.0.1:0', resp = '127.0.0.1:0', lines = [] } = options;
    const all = ['--listen', resp, '--ws', web, '--http', web, ...flags];
    const child = spawn(program, all, {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'inherit', 'pipe'],
    });
    children.add(child);
    const native = Object.assign(new Native(child), { lines });
    await native.#listen(resp === 'off' ? 1 : 2);
    return native;
  }

  get respPort() {
    return Number(this.at.resp.split(':').at(-1));
  }

  get http() {
    return `http://${this.at['ws+http']}`;
  }

  get ws() {
    return `ws://${this.at['ws+http']}`;
  }

  /** Sends a request. */
  fetch(where, options) {
    return fetch(`${this.http}${where}`, options);
  }

  /** Resolves with its metrics by name. */
  async metrics(token) {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const text = await (await this.fetch('/metrics', { headers })).text();
    const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
    return Object.fromEntries(
      lines.map((line) => {
        const [name, value] = line.split(' ');
        return [name.replace(/^tidecache_/, ''), Number(value)];
      }),
    );
  }

  /** Opens a TCP connection to RESP. */
  connect(port = this.respPort) {
    return new Wire(net.connect(port, '127.0.0.1'));
  }

  async end(signal = 'SIGKILL') {
    this.child.kill(signal);
    return this.ended;
  }

  async #listen(count) {
    const lines = createInterface({ input: this.child.stderr });
    await new Promise((resolve, reject) => {
      this.ended.then(() => reject(new Error(`it ended: ${this.lines.join('\n')}`)));
      lines.on('line', (line) => {
        this.lines.push(line);
        if (!line.startsWith('{')) return;
        const { event, speaks, at } = JSON.parse(line);
        if (event === 'listening') this.at[speaks] = at;
        if (Object.keys(this.at).length === count) resolve();
      });
    });
  }
}

/** A TCP connection that sends bytes and collects the replies. */
export class Wire {
  text = '';

  constructor(socket) {
    this.socket = socket;
    socket.setEncoding('latin1');
    socket.on('data', (text) => {
      this.text += text;
    });
    socket.on('error', () => undefined);
    this.closed = new Promise((resolve) => {
      socket.once('close', resolve);
    });
  }

  say(bytes) {
    this.socket.write(bytes);
    return this;
  }

  /** Resolves with all replies once they end with `end`. */
  async heard(end) {
    await until(`the replies end with ${JSON.stringify(end)}`, () => this.text.endsWith(end)).catch(
      (error) => {
        throw new Error(`${error.message}: ${this.text}`);
      },
    );
    return this.text;
  }

  end() {
    this.socket.destroy();
  }
}

/** Runs `work` with a server, and stops the server. */
export async function withNative(options, work) {
  const native = await Native.start(options);
  try {
    return await work(native);
  } finally {
    await native.end();
  }
}
