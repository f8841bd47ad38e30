/** `natsEngine`: invalid options, unsuitable servers and buckets, credentials, and reconnects. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { wsconnect } from '@nats-io/nats-core';

import { load } from '../../lib/package.mjs';
import { freeze } from '../../lib/servers/freeze.mjs';
import { NatsServers, oldProgram } from '../../lib/servers/nats-servers.mjs';
import { ENDLESS_TIMEOUT_MS, LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const { natsEngine } = await load('tidecache/nats');

const STORE = Symbol.for('tidecache.engine');
const HOW = { flags: 0, ttlMs: 3_600_000 };
const bytes = new TextEncoder().encode('v');
const signal = (ms = LONG_TIMEOUT_MS) => AbortSignal.timeout(ms);

let servers;
before(async () => {
  servers = await NatsServers.start();
});
after(() => servers.stop());

/** Returns an engine's store, which is closed when the test ends. */
function storeOf(t, options) {
  const store = natsEngine({ servers: servers.urls, ...options })[STORE];
  t.after(() => store.close());
  return store;
}

/** Resolves with a plain NATS connection, as an application would open it. */
async function connected(t, urls = servers.urls) {
  const connection = await wsconnect({ servers: urls });
  t.after(() => connection.close());
  return connection;
}

const UNSUPPORTED = { code: 'ERR_CACHE_UNSUPPORTED' };

test('natsEngine throws for invalid options', () => {
  const made = (options) => () => natsEngine(options);
  const url = 'ws://127.0.0.1:1';
  for (const options of [
    { servers: url, bucket: 'a.b' },
    { servers: url },
    { servers: 'nats://127.0.0.1:4222', bucket: 'b' },
    { servers: [], bucket: 'b' },
    { servers: [1], bucket: 'b' },
    { connection: {}, bucket: 'b' },
    { servers: url, bucket: 'b', storage: 'paper' },
    { servers: url, bucket: 'b', WebSocket: 1 },
  ]) {
    assert.throws(made(options), { name: 'TypeError', code: 'ERR_CACHE_INVALID_ARGUMENT' });
  }
  for (const more of [{ replicas: 2 }, { maxBytes: 0 }]) {
    assert.throws(made({ servers: url, bucket: 'b', ...more }), RangeError);
  }
});

test('a server that is too old is refused, and one that has no JetStream', async (t) => {
  const old = await NatsServers.start({ program: oldProgram });
  t.after(() => old.stop());
  const engine = natsEngine({ servers: old.urls, bucket: 'b' })[STORE];
  await assert.rejects(engine.connect(), { ...UNSUPPORTED, message: /2\.12\.2.*2\.12\.3/ });
  const plain = await NatsServers.start({ hasJetStream: false });
  t.after(() => plain.stop());
  const without = natsEngine({ servers: plain.urls, bucket: 'b' })[STORE];
  await assert.rejects(without.connect(), { ...UNSUPPORTED, message: /JetStream/ });
});

test('a server that takes only small messages is refused', async (t) => {
  const small = await NatsServers.start({ more: 'max_payload: 65536' });
  t.after(() => small.stop());
  const engine = natsEngine({ servers: small.urls, bucket: 'b' })[STORE];
  await assert.rejects(engine.connect(), /65536 bytes; raise max_payload/);
});

test('connect rejects an existing bucket with unsuitable settings', async (t) => {
  const connection = await connected(t);
  const make = async (name, config) => {
    const fit = {
      name: `KV_${name}`,
      subjects: [`$KV.${name}.>`],
      max_msgs_per_subject: 1,
      allow_msg_ttl: true,
      allow_rollup_hdrs: true,
    };
    const body = JSON.stringify({ ...fit, ...config });
    const made = await connection.request(`$JS.API.STREAM.CREATE.KV_${name}`, body, {
      timeout: LONG_TIMEOUT_MS,
    });
    assert.equal(made.json().error, undefined);
  };
  await make('fit', {});
  await storeOf(t, { bucket: 'fit' }).connect();
  for (const [name, config, fault] of [
    ['no-ttl', { allow_msg_ttl: false }, /allow_msg_ttl/],
    ['history', { max_msgs_per_subject: 5 }, /history/],
    ['no-rollup', { allow_rollup_hdrs: false }, /allow_rollup_hdrs/],
    ['elsewhere', { subjects: ['elsewhere.>'] }, /subjects/],
  ]) {
    await make(name, config);
    const refused = { ...UNSUPPORTED, message: fault };
    await assert.rejects(storeOf(t, { bucket: name }).connect(), refused);
  }
  for (const [options, fault] of [
    [{ storage: 'memory' }, /storage is file, not memory/],
    [{ maxBytes: 1e6 }, /maxBytes is -1, not 1000000/],
    [{ replicas: 3 }, /replicas is 1, not 3/],
  ]) {
    const refused = { ...UNSUPPORTED, message: fault };
    await assert.rejects(storeOf(t, { bucket: 'fit', ...options }).connect(), refused);
  }
});

test('a full bucket evicts its oldest entries first', async (t) => {
  const store = storeOf(t, { bucket: 'full', maxBytes: 100_000, storage: 'memory' });
  const large = new Uint8Array(10_000);
  for (let at = 0; at < 50; at++) await store.put(`k${at}`, large, HOW, signal());
  const held = await Promise.all(['k0', 'k49'].map((key) => store.read(key, signal())));
  assert.deepEqual(
    held.map((value) => value !== undefined),
    [false, true],
  );
});

test('a token logs in, and an authentication error does not show it', async (t) => {
  const closed = await NatsServers.start({ more: 'authorization { token: "s3cret" }' });
  t.after(() => closed.stop());
  const open = (token) => natsEngine({ servers: closed.urls, bucket: 'b', token })[STORE];
  const store = open('s3cret');
  t.after(() => store.close());
  assert.ok(await store.put('k', bytes, HOW, signal()));
  for (const token of ['wr0ng', undefined]) {
    const error = await open(token)
      .connect()
      .then(assert.fail, (caught) => caught);
    assert.equal(error.code, 'ERR_CACHE_CONNECTION');
    assert.ok(!`${error.stack}${error.cause?.stack}`.includes('wr0ng'));
  }
});

test("the program's own connection is used, and left open", async (t) => {
  const connection = await connected(t);
  const store = natsEngine({ connection, bucket: 'own' })[STORE];
  await store.put('k', bytes, HOW, signal());
  assert.deepEqual(
    store.servers().map(({ id, state }) => [id, state]),
    [['n0', 'up']],
  );
  await store.close();
  assert.equal(connection.isClosed(), false);
  await assert.rejects(store.connect(), /closed/);
  const second = natsEngine({ connection, bucket: 'own' })[STORE];
  assert.ok(await second.read('k', signal()));
  await connection.close();
  await assert.rejects(second.read('k', signal()), { code: 'ERR_CACHE_CONNECTION' });
  assert.equal(second.servers()[0].state, 'down');
});

test('a failed first connection is an error, and the next call tries again', async (t) => {
  const late = await NatsServers.start();
  t.after(() => late.stop());
  await late.servers[0].stop();
  const store = natsEngine({ servers: late.urls, bucket: 'b' })[STORE];
  t.after(() => store.close());
  await assert.rejects(store.read('k', signal()), { code: 'ERR_CACHE_CONNECTION' });
  assert.equal(store.servers()[0].state, 'down');
  await late.servers[0].start();
  await late.servers[0].ready();
  assert.equal(await store.read('k', signal()), undefined);
});

test('a write in flight rejects immediately when its connection dies', async (t) => {
  const one = await NatsServers.start();
  t.after(() => one.stop());
  const store = natsEngine({ servers: one.urls, bucket: 'b' })[STORE];
  t.after(() => store.close());
  await store.connect();
  const [server] = one.servers;
  await freeze(server.child);
  const writing = store.put('k', bytes, HOW, signal(ENDLESS_TIMEOUT_MS));
  const failed = assert.rejects(writing, { code: 'ERR_CACHE_CONNECTION', message: /lost/ });
  // On an open connection the write is sent in this turn of the event loop.
  await new Promise(setImmediate);
  await server.stop();
  await failed;
});

test('calls wait for a restarting server until their timeout, and watch resumes', async (t) => {
  const one = await NatsServers.start();
  t.after(() => one.stop());
  const client = { reconnectTimeWait: 50, reconnectJitter: 10 };
  const store = natsEngine({ servers: one.urls, bucket: 'b', client })[STORE];
  t.after(() => store.close());
  const told = [];
  await store.watch((key) => told.push(key));
  await store.put('k', bytes, HOW, signal());
  await one.servers[0].stop();
  await until('the loss is seen', () => store.servers()[0].state !== 'up');
  await assert.rejects(store.read('k', signal(50)), { name: 'TimeoutError' });
  await assert.rejects(store.put('k', bytes, HOW, signal(50)), { name: 'TimeoutError' });
  assert.ok(told.includes(undefined));
  const waiting = store.put('later', bytes, HOW, signal());
  await one.servers[0].start();
  assert.ok(await waiting);
  // A write that was acknowledged before the kill is still there.
  const held = await Promise.all(['k', 'later'].map((key) => store.read(key, signal())));
  assert.ok(held.every((value) => value !== undefined));
  told.length = 0;
  await until('changes are told again', async () => {
    await store.put('after', bytes, HOW, signal());
    return told.includes('after');
  });
});

test('a bucket that its server has lost is made again', async (t) => {
  const one = await NatsServers.start();
  t.after(() => one.stop());
  const client = { reconnectTimeWait: 50, reconnectJitter: 10 };
  const options = { servers: one.urls, bucket: 'b', storage: 'memory', client };
  const store = natsEngine(options)[STORE];
  t.after(() => store.close());
  await store.put('k', bytes, HOW, signal());
  await one.servers[0].stop();
  await until('the loss is seen', () => store.servers()[0].state !== 'up');
  await one.servers[0].start();
  assert.ok(await store.put('later', bytes, HOW, signal()));
  const held = await Promise.all(['k', 'later'].map((key) => store.read(key, signal())));
  assert.deepEqual(
    held.map((value) => value !== undefined),
    [false, true],
  );
});
