/** A real PostgreSQL server on loopback, and the project with its clients. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { chown, mkdtemp, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { reservePorts } from '../../lib/ports.mjs';
import { until } from '../../lib/wait.mjs';

/** The folder in which the set-up has installed ../apps/package.json. */
export const project = fileURLToPath(new URL('../../../target/database/', import.meta.url));

/** Loads a package of that project. */
export const requireApp = createRequire(project);

const run = promisify(execFile);

/** Debian keeps the programs of each version here, and not in PATH. */
const DEBIAN = '/usr/lib/postgresql';

/** PostgreSQL refuses to run as root. */
const USER = process.getuid() === 0 ? { uid: 65534, gid: 65534 } : {};

function programOf(name) {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).sort((a, b) => b - a) : [];
  return versions.map((version) => `${DEBIAN}/${version}/bin/${name}`).find(existsSync) ?? name;
}

/** A server with an empty database that trusts everybody on loopback. */
export class Postgres {
  static async start() {
    if (!existsSync(path.join(project, 'node_modules'))) {
      throw new Error(`${project} is not installed: cargo xtask setup`);
    }
    const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-postgres-'));
    if (USER.uid) await chown(folder, USER.uid, USER.gid);
    const options = { ...USER, cwd: folder, env: { ...process.env, LC_ALL: 'C' } };
    const made = ['-D', folder, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync'];
    await run(programOf('initdb'), made, options);
    const [port] = await reservePorts(1);
    const flags = ['-D', folder, '-h', '127.0.0.1', '-p', String(port), '-k', '', '-F'];
    const stdio = ['ignore', 'ignore', 'pipe'];
    const child = spawn(programOf('postgres'), flags, { ...options, stdio });
    process.on('exit', () => child.kill('SIGQUIT'));
    const ended = once(child, 'exit');
    let log = '';
    child.stderr.setEncoding('utf8').on('data', (text) => (log += text));
    await until(`PostgreSQL listens at ${port}`, () => {
      if (child.exitCode !== null) throw new Error(`PostgreSQL has ended:\n${log}`);
      return log.includes('ready to accept connections');
    });
    const url = `postgres://postgres@127.0.0.1:${port}/postgres`;
    return Object.assign(new Postgres(), { child, ended, folder, url });
  }

  /** Runs SQL on a connection of its own; resolves with the rows. */
  async query(text) {
    const client = new (requireApp('pg').Client)(this.url);
    await client.connect();
    try {
      return (await client.query(text)).rows;
    } finally {
      await client.end();
    }
  }

  async stop() {
    this.child.kill('SIGQUIT');
    await this.ended;
    await rm(this.folder, { recursive: true, force: true });
  }
}
