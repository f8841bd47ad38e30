/** Debian's nginx, Apache, HAProxy and twemproxy on loopback. Each ends with its test. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import net from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';

import { reservePorts } from '../ports.mjs';
import { until } from '../wait.mjs';

/** Runs a program in a folder that has the file `config`; resolves with `port` once it listens. */
async function start(t, [program, ...flags], config, port) {
  const cwd = await mkdtemp(path.join(tmpdir(), 'tidecache-proxy-'));
  await writeFile(path.join(cwd, 'config'), config);
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  const child = spawn(program, flags, { cwd, env, stdio: 'ignore' });
  await once(child, 'spawn');
  const ended = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await ended;
    await rm(cwd, { recursive: true });
  });
  await until(`${program} listens`, async () => {
    if (child.exitCode !== null) throw new Error(`${program} refuses this:\n${config}`);
    const socket = net.connect(port, '127.0.0.1');
    const isOpen = await once(socket, 'connect').catch(() => false);
    socket.destroy();
    return isOpen;
  });
  return port;
}

/** Starts nginx with this block `http`; resolves with the port that replaces its `listen 80`. */
export async function startNginx(t, http) {
  const [port] = await reservePorts(1);
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  const config = `daemon off; master_process off; pid pid; error_log stderr; events {}
    http {
      access_log off;
      ${folders.map((name) => `${name}_temp_path ${name};`).join(' ')}
      ${http.replace('listen 80;', `listen 127.0.0.1:${port};`)}
    }`;
  return start(t, ['nginx', '-p', '.', '-c', 'config', '-e', 'stderr'], config, port);
}

/** Starts Apache with these modules and directives; resolves with its port. */
export async function startApache(t, modules, directives) {
  const [port] = await reservePorts(1);
  const load = (name) => `LoadModule ${name}_module /usr/lib/apache2/modules/mod_${name}.so`;
  // Started by root, it becomes this user, who must be able to read what it serves.
  const config = `${['mpm_event', 'authz_core', ...modules].map(load).join('\n')}
    User nobody
    Group nogroup
    Listen 127.0.0.1:${port}
    ServerName 127.0.0.1
    PidFile pid
    ErrorLog log
    ${directives}
  `;
  return start(t, ['apache2', '-X', '-d', '.', '-f', 'config'], config, port);
}

/** Starts HAProxy, which passes `/ID/` to the `HOST:PORT` of that id; resolves with its port. */
export async function startHaproxy(t, servers) {
  const [port] = await reservePorts(1);
  const backends = Object.entries(servers).map(
    ([id, address]) => `backend ${id}
      http-request replace-path /${id}(/.*) \\1
      server ${id} ${address} check`,
  );
  const config = `defaults
      mode http
    frontend nodes
      bind 127.0.0.1:${port}
      use_backend %[path,field(2,/)]
    ${backends.join('\n')}
  `;
  return start(t, ['haproxy', '-db', '-f', 'config'], `${config.trimEnd()}\n`, port);
}

/** Starts twemproxy in front of the Redis server on port `to`, and resolves with its own port. */
export async function startTwemproxy(t, to) {
  const [port, stats] = await reservePorts(2);
  const lines = [`listen: 127.0.0.1:${port}`, 'redis: true', 'servers:', ` - 127.0.0.1:${to}:1`];
  // Debian's default log is in a folder that other users cannot write to.
  const command = ['nutcracker', '-c', 'config', '-o', 'log', '-a', '127.0.0.1', '-s', `${stats}`];
  return start(t, command, `pool:\n  ${lines.join('\n  ')}\n`, port);
}
