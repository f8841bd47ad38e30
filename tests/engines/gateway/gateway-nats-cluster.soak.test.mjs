/**
 * Gateways to a cluster of three NATS servers, one of which is killed. Acknowledged writes survive,
 * conditional writes work across gateways and direct clients, and change notifications resume.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import '../../lib/untracked.mjs';
import { natsEngine } from '../../../pkg/nats.js';
import { redisEngine } from '../../../pkg/redis.js';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { all, gateway, mapOf, one, open, pushed, reached } from '../lib/gateway-client.mjs';
import { killUnderLoad } from '../lib/nats-load.mjs';

const STORE = Symbol.for('tidecache.engine');

let servers;
before(async () => {
  servers = await NatsServers.start({ count: 3 });
});
after(() => servers.stop());

/** Starts a gateway to a bucket on all servers. */
async function start(t, bucket) {
  const hosts = servers.servers.map(({ port }) => `127.0.0.1:${port}`).join();
  const native = await gateway(t, `nats://${hosts}/${bucket}?replicas=3`);
  await reached(native);
  return native;
}

for (const [what, choose] of [
  ['the leader of the bucket', (name, leader) => name === leader],
  ['another server', (name, leader) => name !== leader],
]) {
  test(`${what} is killed under load: nothing acknowledged is lost`, async (t) => {
    const bucket = what.replaceAll(' ', '-');
    const [one, other] = [await start(t, bucket), await start(t, bucket)];
    const engines = [
      redisEngine({ url: one.ws }),
      redisEngine({ url: other.ws }),
      redisEngine({ url: other.http }),
      natsEngine({ servers: servers.urls, bucket, client: { reconnectTimeWait: 100 } }),
    ];
    const stores = engines.map((engine) => engine[STORE]);
    t.after(() => Promise.all(stores.map((store) => store.close())));
    await killUnderLoad(t, { servers, bucket, stores }, choose);
  });
}

test('TC.WATCH pushes changes again after a NATS server has died', async (t) => {
  const native = await start(t, 'watched');
  const [client, watcher] = [await open(t, native), await open(t, native)];
  assert.equal(await one(watcher, 'TC.WATCH', 'ON'), 'OK');
  const hears = async (key) => {
    const heard = () => pushed(watcher).some(([, it]) => it === key);
    await until(
      `the change of ${key} is heard`,
      async () => (await one(client, 'SET', key, 'v')) && heard(),
    );
  };
  await hears('before');
  const { servers: told } = mapOf(await one(client, 'TC.ENGINE', 1));
  assert.deepEqual(told.toSorted(), [
    ['n0', 'up'],
    ['n1', 'up'],
    ['n2', 'up'],
  ]);
  const victim = servers.servers.find(({ name }) => name === told[0][0]);
  await victim.stop('SIGKILL');
  await hears('after');
  const answers = await all(client, ['GET', 'before'], ['GET', 'after']);
  assert.deepEqual(answers, ['v', 'v']);
  await victim.start();
  await victim.ready();
});
