/** A real PostgreSQL server on loopback, and the project with its clients. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { chown, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { reservePorts } from '../ports.mjs';
import { until } from '../wait.mjs';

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

/** The one role that needs a password. Tests create it. */
export const GUARDED_ROLE = 'guarded';

const HOST = '127.0.0.1';
const ACCESS = `host all ${GUARDED_ROLE} ${HOST}/32 scram-sha-256
host all all ${HOST}/32 trust
host replication all ${HOST}/32 trust
`;

async function newFolder(name) {
  const folder = await mkdtemp(path.join(tmpdir(), `tidecache-${name}-`));
  if (USER.uid) await chown(folder, USER.uid, USER.gid);
  return folder;
}

const optionsIn = (cwd) => ({ ...USER, cwd, env: { ...process.env, LC_ALL: 'C' } });

/** Starts a program, and resolves when it has logged `readyText`. */
async function startProgram(program, flags, folder, readyText) {
  const stdio = ['ignore', 'ignore', 'pipe'];
  const child = spawn(program, flags, { ...optionsIn(folder), stdio });
  const kill = () => child.kill('SIGQUIT');
  process.on('exit', kill);
  const ended = once(child, 'exit').finally(() => process.off('exit', kill));
  let log = '';
  child.stderr.setEncoding('utf8').on('data', (text) => (log += text));
  await until(`${program} listens`, () => {
    if (child.exitCode !== null) throw new Error(`${program} has ended:\n${log}`);
    return log.includes(readyText);
  });
  return { child, ended };
}

/** Returns a pool of `pg` for a port of this machine. It sets no timer; the caller ends it. */
export function poolAt(port, options) {
  const login = { host: HOST, port, user: 'postgres', database: 'postgres' };
  return new (requireApp('pg').Pool)({ ...login, max: 40, idleTimeoutMillis: 0, ...options });
}

/**
 * A server with an empty database that trusts everybody on loopback, except {@link GUARDED_ROLE}.
 */
export class Postgres {
  static async start() {
    if (!existsSync(path.join(project, 'node_modules'))) {
      throw new Error(`${project} is not installed: cargo xtask setup`);
    }
    const folder = await newFolder('postgres');
    const made = ['-D', folder, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync'];
    await run(programOf('initdb'), made, optionsIn(folder));
    await writeFile(path.join(folder, 'pg_hba.conf'), ACCESS);
    return Postgres.#startIn(folder);
  }

  static async #startIn(folder) {
    const [port] = await reservePorts(1);
    const url = `postgres://postgres@${HOST}:${port}/postgres`;
    const server = Object.assign(new Postgres(), { folder, port, url });
    await server.resume();
    return server;
  }

  /** Starts a standby of this server, with streaming replication; the caller stops it. */
  async startStandby() {
    const folder = await newFolder('standby');
    const flags = ['-D', folder, '-d', this.url, '-R', '--no-sync', '--checkpoint=fast'];
    await run(programOf('pg_basebackup'), flags, optionsIn(folder));
    return Postgres.#startIn(folder);
  }

  /** Starts the server again after {@link halt}. */
  async resume() {
    const flags = ['-D', this.folder, '-h', HOST, '-p', String(this.port), '-k', '', '-F'];
    // A standby accepts "read-only connections".
    const ready = 'ready to accept ';
    Object.assign(this, await startProgram(programOf('postgres'), flags, this.folder, ready));
  }

  /** Ends the server. `SIGINT` is a clean shutdown; after `SIGQUIT` it recovers as from a crash. */
  async halt(signal) {
    this.child.kill(signal);
    await this.ended;
  }

  /** Resolves with a connection; the caller ends it. */
  async connect() {
    const client = new (requireApp('pg').Client)(this.url);
    await client.connect();
    return client;
  }

  /** Runs SQL on a connection of its own; resolves with the rows. */
  async query(text) {
    const client = await this.connect();
    try {
      return (await client.query(text)).rows;
    } finally {
      await client.end();
    }
  }

  /** Resolves with SQL that makes the database again when it is passed to {@link query}. */
  async dump() {
    const flags = ['--inserts', '--no-owner', this.url];
    const { stdout } = await run(programOf('pg_dump'), flags, { maxBuffer: Infinity });
    // Lines with a backslash are commands of psql.
    return stdout.replace(/^(\\.*|--.*)?\n/gm, '');
  }

  async stop() {
    await this.halt('SIGQUIT');
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** Starts PgBouncer in transaction mode, with three connections to `postgres` for each role. */
export async function startPgBouncer(postgres, passwords = { postgres: '' }, authType = 'trust') {
  const folder = await newFolder('pgbouncer');
  const [port] = await reservePorts(1);
  const users = Object.entries(passwords).map(([role, password]) => `"${role}" "${password}"\n`);
  const settings = [
    ...['[databases]', `postgres = host=${HOST} port=${postgres.port}`, '[pgbouncer]'],
    ...[`listen_addr = ${HOST}`, `listen_port = ${port}`, 'unix_socket_dir ='],
    ...[`auth_type = ${authType}`, 'auth_file = users.txt', 'max_client_conn = 500'],
    ...['pool_mode = transaction', 'default_pool_size = 3', 'server_round_robin = 1'],
  ];
  await writeFile(path.join(folder, 'users.txt'), users.join(''));
  await writeFile(path.join(folder, 'pgbouncer.ini'), `${settings.join('\n')}\n`);
  const program = ['/usr/sbin/pgbouncer'].find(existsSync) ?? 'pgbouncer';
  const { child, ended } = await startProgram(program, ['pgbouncer.ini'], folder, 'process up');
  const stop = async () => {
    child.kill('SIGKILL');
    await ended;
    await rm(folder, { recursive: true, force: true });
  };
  return { port, stop };
}
