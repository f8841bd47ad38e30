/** The `tidecache-node` process: its configuration, its systemd unit and its shutdown. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';

import { Client } from '../lib/cluster/node-clients.mjs';
import { program, root, withNative } from '../lib/servers/native.mjs';
import { PROGRAMS, RedisServers } from '../lib/servers/redis-servers.mjs';
import { until } from '../lib/wait.mjs';

test('errors for invalid settings name them and show no secret', () => {
  const check = (flags, env = {}) =>
    spawnSync(program, ['--check', ...flags], {
      env: { ...process.env, ...env },
      encoding: 'utf8',
    });
  assert.equal(check(['--listen', '127.0.0.1:0']).status, 0);
  const wrong = [
    [['--listen', '6379'], /^tidecache-node: listen: `6379`/],
    [[], /no listener: set listen/],
    [['--listen', '127.0.0.1:0', '--policy', 'best'], /policy: `best` is not one of lru, /],
    [['--no-such', 'x'], /unknown flag --no-such/],
    [['--listen', '127.0.0.1:0', '--tls-cert', 'x'], /set both tls_cert and tls_key/],
    [['--config', '/does/not/exist'], /exist/],
  ];
  for (const [flags, expected] of wrong) {
    const { status, stderr } = check(flags);
    assert.equal(status, 2);
    assert.match(stderr, expected);
  }
  const { stderr } = check(['--listen', '127.0.0.1:0'], { TIDECACHE_TOKENS: 'hüsh-hush' });
  assert.match(stderr, /TIDECACHE_TOKENS: a token is/);
  assert.doesNotMatch(stderr, /hush/);
});

test('the systemd unit passes all files that the example configuration names', () => {
  const packaged = (name) => readFileSync(path.join(root, 'packaging', name), 'utf8');
  const unit = packaged('tidecache-node.service');
  const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-'));
  for (const [, name, source] of unit.matchAll(/^LoadCredential=(.+):(.+)$/gm)) {
    assert.equal(source, `/etc/tidecache/${name}`);
    const text = name.endsWith('.toml') ? packaged(name) : 'a-s3cret';
    const state = `/var/lib/${/^StateDirectory=(.+)$/m.exec(unit)[1]}`;
    const own = text
      .replaceAll('/run/credentials/tidecache-node.service', folder)
      .replaceAll(`"${state}/`, `"${folder}/`);
    writeFileSync(path.join(folder, name), own);
  }
  const [, flags] = /^ExecStart=\S+ (.+)$/m.exec(unit);
  const given = flags.split(' ').map((word) => word.replace('${CREDENTIALS_DIRECTORY}', folder));
  const { status, stderr } = spawnSync(program, [...given, '--check'], { encoding: 'utf8' });
  assert.equal(status, 0, stderr);
});

test('the systemd unit keeps restarting a node that cannot listen, unless a setting is wrong', async () => {
  const unit = readFileSync(path.join(root, 'packaging/tidecache-node.service'), 'utf8');
  const [general, service] = unit.split('\n[Service]\n');
  assert.match(general, /^StartLimitIntervalSec=0$/m);
  assert.match(service, /^Restart=always$/m);
  const final = Number(/^RestartPreventExitStatus=(\d+)$/m.exec(service)[1]);
  assert.equal(spawnSync(program, ['--listen', '127.0.0.1:0', '--epoch', 'one']).status, final);
  await withNative({}, ({ at }) => {
    const { status, stderr } = spawnSync(program, ['--listen', at.resp], { encoding: 'utf8' });
    assert.ok(stderr.includes(at.resp), stderr);
    assert.ok(status !== 0 && status !== final, `status ${status}`);
  });
});

test('after SIGTERM the server answers what has arrived and exits', () =>
  withNative({ flags: ['--drain', '1h'] }, async (native) => {
    const idle = native.connect().say('PING\r\n');
    await idle.heard('+PONG\r\n');
    const cut = native.connect().say('PING\r\n*2\r\n$3\r\nGET\r\n$1\r\n');
    await cut.heard('+PONG\r\n');
    const socket = await Client.open(native.ws);
    const ended = native.end('SIGTERM');
    await idle.closed;
    assert.equal(await socket.closed, 1001);
    await assert.rejects(native.fetch('/healthz'));
    cut.say('k\r\n');
    await cut.closed;
    assert.equal(cut.text, '+PONG\r\n$-1\r\n');
    assert.deepEqual(await ended, { code: 0, signal: null });
    assert.match(native.lines.at(-1), /"event":"stopped"/);
  }));

test('a gateway logs when its engine is lost and when it is back', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  const env = { TIDECACHE_ENGINE: `redis://127.0.0.1:${redis.port}`, TIDECACHE_THREADS: '1' };
  await withNative({ env }, async (native) => {
    const events = () => native.lines.map((line) => JSON.parse(line));
    const states = () => events().filter(({ event }) => event === 'engine');
    await until('it has logged that the engine is there', () => states().length === 1);
    await redis.servers[0].stop();
    await until('it has logged that the engine is lost', () => states().length === 2);
    await redis.servers[0].start();
    await until('it has logged that the engine is back', () => states().length === 3);
    assert.deepEqual(
      states().map(({ level, up }) => [level, up]),
      [
        ['info', true],
        ['warn', false],
        ['info', true],
      ],
    );
  });
});
