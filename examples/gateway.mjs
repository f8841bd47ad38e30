/** Runs `tidecache-node` in a child process, as a gateway to an engine. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../', import.meta.url));

/** Returns the path of the binary: `TIDECACHE_NODE` if it is set, or else a fresh cargo build. */
function program() {
  if (process.env.TIDECACHE_NODE !== undefined) return process.env.TIDECACHE_NODE;
  const words = ['build', '--quiet', '--features', 'node', '--bin', 'tidecache-node'];
  execFileSync('cargo', words, { cwd: ROOT, stdio: 'inherit' });
  return path.resolve(ROOT, process.env.CARGO_TARGET_DIR ?? 'target', 'debug/tidecache-node');
}

/** A running gateway process. */
export class Gateway {
  #child;
  #exit;

  constructor(child, command, url) {
    this.#child = child;
    this.#exit = once(child, 'exit');
    this.command = command;
    this.url = url;
  }

  /** Starts a gateway with the command-line flags `words`. It accepts pages from `origins`. */
  static async start(words, { origins } = {}) {
    const child = spawn(
      program(),
      [
        ...words,
        ...['--listen', '127.0.0.1:0', '--ws', '127.0.0.1:0', '--max-timeout', '1m'],
        ...(origins === undefined ? [] : ['--origins', origins]),
      ],
      { stdio: ['ignore', 'ignore', 'pipe'] },
    );
    await once(child, 'spawn');
    process.once('exit', () => child.kill());
    let log = '';
    for await (const line of createInterface({ input: child.stderr })) {
      log += `\n${line}`;
      const { event, speaks, at } = line.startsWith('{') ? JSON.parse(line) : {};
      if (event !== 'listening' || !speaks.includes('ws')) continue;
      child.stderr.resume();
      return new Gateway(child, ['tidecache-node', ...words].join(' '), `ws://${at}`);
    }
    throw new Error(`the gateway did not start${log}`);
  }

  /** Stops the gateway gracefully: it first answers the requests in progress. */
  async end() {
    this.#child.kill('SIGTERM');
    await this.#exit;
  }
}
