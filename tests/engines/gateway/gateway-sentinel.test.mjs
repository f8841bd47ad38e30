/** A gateway whose sentinels are outdated, and its connections to them. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { describe, test } from 'node:test';

import { TcpProxy } from '../../lib/proxy.mjs';
import { of } from '../../lib/servers/gateway.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { gateway, one, open, reached } from '../lib/gateway-client.mjs';

/** Resolves with a server that ends with the test. */
async function redis(t, ...lines) {
  const all = await RedisServers.start(PROGRAMS.redis, lines);
  t.after(() => all.stop());
  return all.servers[0];
}

/** Resolves with a sentinel that keeps naming `server`, since it never has a quorum. */
const sentinelOf = (t, server) => redis(t, `sentinel monitor main 127.0.0.1 ${server.port} 9`);

/** Makes a server a replica that keeps its data, because it replicates itself. */
const demote = (server) => server.ask('REPLICAOF', '127.0.0.1', `${server.port}`);

/** Resolves with a gateway that asks these sentinels, and a client of it. */
async function behind(t, ...sentinels) {
  const ports = sentinels.map(({ port }) => port);
  const flags = ['--max-timeout', `${ENDLESS_TIMEOUT_MS}ms`];
  const native = await gateway(t, `${of('redis+sentinel', ports)}/main`, { flags });
  return { native, client: await open(t, native) };
}

/**
 * Resolves with the answer to `GET k` from the first attempt to connect that comes to an end. The
 * gateway gives each attempt two seconds, whatever its flags say, and then starts another.
 */
async function firstRead(client) {
  let answer;
  await until('an attempt to connect has ended', async () => {
    answer = await one(client, 'GET', 'k');
    return !/^ENGINE (timed out|no answer)$/.test(answer?.text ?? '');
  });
  return answer;
}

/** Resolves with a server whose key `k` has this value. */
async function holding(t, value) {
  const server = await redis(t);
  const native = await gateway(t, of('redis', [server.port]));
  // An attempt to connect ends after two seconds, and fails the commands that wait for it.
  await reached(native);
  const client = await open(t, native);
  assert.equal(await one(client, 'SET', 'k', value), 'OK');
  return server;
}

/** Resolves with a proxy in front of a server, with `up` and `down` as its `rewrite` hooks. */
async function rewriting(t, server, { up, down }) {
  const proxy = await TcpProxy.forTest(t, server.port);
  proxy.up.rewrite = up;
  proxy.down.rewrite = down;
  return proxy;
}

/** Resolves with a proxy in front of a server, which counts connections and requests. */
async function counted(t, server, command) {
  const counts = { connections: 0, requests: 0 };
  const up = (text) => {
    // The gateway's library sends its name once on each connection.
    counts.connections += Number(text.includes('LIB-NAME'));
    counts.requests += Number(text.includes(command));
    return text;
  };
  const { port } = await rewriting(t, server, { up });
  return { port, counts };
}

describe('a gateway with Sentinel', { concurrency: true }, () => {
  test('skips a sentinel that names a replica', async (t) => {
    const [old, master] = await Promise.all([holding(t, 'old'), holding(t, 'new')]);
    await demote(old);
    const { client } = await behind(t, await sentinelOf(t, old), await sentinelOf(t, master));
    assert.equal(await firstRead(client), 'new');
    assert.equal(await one(client, 'SET', 'other', 'v'), 'OK');
    assert.equal(await master.ask('EXISTS', 'tidecache:other'), '1');
  });

  test('stays with the sentinel that names the master', async (t) => {
    const [old, master] = await Promise.all([redis(t), redis(t)]);
    await demote(old);
    let askedInARow = 0;
    const noting = async (server, note) => {
      const up = (text) => {
        if (text.includes('GET-MASTER-ADDR-BY-NAME')) note();
        return text;
      };
      return rewriting(t, await sentinelOf(t, server), { up });
    };
    const outdated = await noting(old, () => (askedInARow = 0));
    const current = await noting(master, () => askedInARow++);
    await behind(t, outdated, current);
    await until('it no longer asks the outdated sentinel', () => askedInARow >= 4);
  });

  test('keeps asking a sentinel while it connects to a master that is silent', async (t) => {
    let askedDuringAttempt = 0;
    const silent = net.createServer((socket) => {
      socket.resume().unref();
      socket.on('error', () => undefined);
      socket.on('close', () => (askedDuringAttempt = 0));
    });
    await once(silent.listen(0, '127.0.0.1').unref(), 'listening');
    const up = (text) => {
      askedDuringAttempt += Number(text.includes('GET-MASTER-ADDR-BY-NAME'));
      return text;
    };
    const sentinel = await sentinelOf(t, silent.address());
    const { native } = await behind(t, await rewriting(t, sentinel, { up }));
    await until('it has asked three times during one attempt', async () => {
      // A scan begins with a lookup of the master.
      (await open(t, native)).send('SCAN', '0');
      await sentinel.ask('PING');
      return askedDuringAttempt >= 3;
    });
  });

  test('does not use a server until it has answered ROLE', async (t) => {
    const master = await holding(t, 'v');
    let refusal;
    const down = (text) => (refusal && text.includes('\r\nmaster\r\n') ? `-${refusal}\r\n` : text);
    const sentinel = await sentinelOf(t, await rewriting(t, master, { down }));
    for (const code of ['LOADING', 'BUSY', 'MASTERDOWN']) {
      refusal = `${code} not now`;
      const { client } = await behind(t, sentinel);
      assert.match((await firstRead(client)).text, /^ENGINE .*not now/);
      refusal = undefined;
      await until(`it reads after ${code}`, async () => (await one(client, 'GET', 'k')) === 'v');
    }
  });

  test('asks for the role again when it reconnects to the same address', async (t) => {
    const old = await holding(t, 'old');
    const { native, client } = await behind(t, await sentinelOf(t, old));
    await reached(native);
    assert.equal(await one(client, 'GET', 'k'), 'old');
    // This is what Sentinel does to the old master after a failover.
    await demote(old);
    await old.ask('CLIENT', 'KILL', 'TYPE', 'normal');
    for (let count = 0; count < 40; count++) {
      const answer = await firstRead(client);
      assert.match(answer.text ?? answer, /^ENGINE .*as the master, but it is a replica/);
    }
    await old.ask('REPLICAOF', 'NO', 'ONE');
    await until('it is used again', async () => (await one(client, 'GET', 'k')) === 'old');
  });

  test('connects to a replica that a sentinel names at most once a second', async (t) => {
    const replica = await redis(t);
    await demote(replica);
    const proxy = await counted(t, replica, 'ROLE');
    const start = performance.now();
    const { client } = await behind(t, await sentinelOf(t, proxy));
    for (let count = 0; count < 100; count++) {
      assert.equal((await one(client, 'GET', 'k')).word, 'ENGINE');
    }
    const seconds = (performance.now() - start) / 1000;
    const { requests } = proxy.counts;
    assert.ok(requests >= 1 && requests <= 2 + seconds, `${requests} in ${seconds} s`);
  });

  for (const [name, line] of Object.entries({
    forbids: 'user default on nopass ~* &* +@all -role',
    lacks: 'rename-command ROLE ""',
  })) {
    test(`uses a master that ${name} ROLE`, async (t) => {
      const { native, client } = await behind(t, await sentinelOf(t, await redis(t, line)));
      await reached(native);
      assert.equal(await one(client, 'SET', 'k', 'v'), 'OK');
      assert.equal(await one(client, 'GET', 'k'), 'v');
    });
  }

  test('keeps its connection to a sentinel, and replaces one that is closed', async (t) => {
    const sentinel = await sentinelOf(t, await redis(t));
    const { port, counts } = await counted(t, sentinel, 'GET-MASTER-ADDR-BY-NAME');
    await behind(t, { port });
    await until('it has reused a connection', () => counts.requests >= counts.connections + 2);
    const before = { ...counts };
    await sentinel.ask('CLIENT', 'KILL', 'TYPE', 'normal');
    await until('it has reconnected', () => counts.connections > before.connections);
    await until('it asks again', () => counts.requests > before.requests);
  });

  test('replaces a connection to a sentinel that no longer answers', async (t) => {
    const [old, master] = await Promise.all([holding(t, 'old'), holding(t, 'new')]);
    const line = await TcpProxy.forTest(t, (await sentinelOf(t, old)).port);
    const { native, client } = await behind(t, line);
    await reached(native);
    line.target = (await sentinelOf(t, master)).port;
    line.silenceExisting('up', 'down');
    await until('it follows', async () => (await one(client, 'GET', 'k')) === 'new');
  });
});
