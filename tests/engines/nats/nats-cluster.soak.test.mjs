/**
 * `natsEngine` on three NATS servers, one of which is killed under load. The tests assert only what
 * JetStream promises with three replicas: no acknowledged write is lost, and conditional writes
 * work. Stale reads, failed calls and the length of the outage are only reported.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { killUnderLoad } from '../lib/nats-load.mjs';

const { natsEngine } = await load('tidecache/nats');

const STORE = Symbol.for('tidecache.engine');

let servers;
before(async () => {
  servers = await NatsServers.start({ count: 3 });
});
after(() => servers.stop());

/** Kills a server that `choose` names under a load of four clients. */
async function killUnder(t, bucket, choose) {
  const client = { reconnectTimeWait: 100, reconnectJitter: 50 };
  const stores = Array.from(
    { length: 4 },
    () => natsEngine({ servers: servers.urls, bucket, replicas: 3, client })[STORE],
  );
  t.after(() => Promise.all(stores.map((store) => store.close())));
  await killUnderLoad(t, { servers, bucket, stores }, choose);
}

test('the leader of a bucket is killed under load: nothing acknowledged is lost', (t) =>
  killUnder(t, 'leader', (name, leader) => name === leader));

test('a follower is killed under load: nothing acknowledged is lost', (t) =>
  killUnder(t, 'follower', (name, leader) => name !== leader));

test('a watcher learns of what changes while its server dies', async (t) => {
  const client = { reconnectTimeWait: 100, reconnectJitter: 50, noRandomize: true };
  const engineAt = (urls) =>
    natsEngine({ servers: urls, bucket: 'watched', replicas: 3, client })[STORE];
  const [watcher, writer] = [engineAt(servers.urls), engineAt([...servers.urls].reverse())];
  t.after(() => Promise.all([watcher.close(), writer.close()]));
  const told = new Set();
  await watcher.watch((key) => told.add(key));
  const put = (key) =>
    writer.put(
      key,
      new Uint8Array(1),
      { flags: 0, ttlMs: 60_000 },
      AbortSignal.timeout(LONG_TIMEOUT_MS),
    );
  await put('before');
  await until('it is told', () => told.has('before'));
  const [{ id }] = watcher.servers();
  const victim = servers.servers.find(({ name }) => name === id);
  await victim.stop('SIGKILL');
  // The killed server may have been the leader. A write that it received fails, and is retried.
  await put('while').catch((error) => {
    assert.match(error.message, /the reply was lost/);
    return put('while');
  });
  await until('the change or a loss is told', () => told.has('while') || told.has(undefined));
  await until('changes are told again', async () => (await put('after')) && told.has('after'));
  await victim.start();
  await victim.ready();
});
