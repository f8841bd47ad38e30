/**
 * `natsEngine` and the gateway in realistic NATS deployments: leaf nodes, members without
 * JetStream, accounts, slow connections, and buckets that standard tools have created.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';

import { natsEngine } from '../../../pkg/nats.js';
import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { gateway } from '../lib/gateway-client.mjs';
import { NatsNetwork } from '../lib/nats-network.mjs';
import { callSignal as signal, readFrom } from '../lib/stores.mjs';

const STORE = Symbol.for('tidecache.engine');
const UNSUPPORTED = { code: 'ERR_CACHE_UNSUPPORTED' };
const HOUR = 3_600_000;
/** The longest value, without its header. */
const LARGEST = 2 ** 20 - 1024 - 20;

const network = await NatsNetwork.start();
after(() => network.stop());

const tokenOf = (key) => Buffer.from(key).toString('base64url');

/** The two ways to reach a bucket. `port` names the server's port that `engine` connects to. */
const WAYS = {
  natsEngine: {
    port: 'webPort',
    engine: async (t, port, bucket, { user, ...settings }) =>
      natsEngine({
        servers: `ws://127.0.0.1:${port}`,
        bucket,
        ...(user && { user, pass: user }),
        ...settings,
      }),
  },
  gateway: {
    port: 'port',
    engine: async (t, port, bucket, { user, replicas = 1, maxBytes }) => {
      const login = user ? `${user}:${user}@` : '';
      const settings = `replicas=${replicas}${maxBytes ? `&max_bytes=${maxBytes}` : ''}`;
      const env = { TIDECACHE_ENGINE: `nats://${login}127.0.0.1:${port}/${bucket}?${settings}` };
      const native = await gateway(t, undefined, { env });
      return redisEngine({ url: native.ws });
    },
  },
};

/** Wraps the methods of a store with default arguments. Values are bytes. */
function callsOf(store) {
  return {
    connect: () => store.connect(),
    put: (key, bytes, how) => store.put(key, bytes, { flags: 0, ttlMs: HOUR, ...how }, signal()),
    read: (key) => readFrom(store, key),
    delete: (key) => store.delete(key, signal()),
    lease: (key) => store.lease(key, LONG_TIMEOUT_MS, signal()),
    watch: (listener) => store.watch(listener),
  };
}

/** Returns the payloads that are published to a subject in the cluster from now on. */
async function overheard(t, subject) {
  const payloads = [];
  const callback = (_, message) => payloads.push(message.string());
  const subscription = network.connection.subscribe(subject, { callback });
  t.after(() => subscription.unsubscribe());
  await network.connection.flush();
  return payloads;
}

const RULES = {
  async 'the largest value is read through a leaf node, whose link stays'(t, open, bucket) {
    const [hub, leaf] = [
      await open(network.hub, { replicas: 3 }),
      await open(network.leaf, { replicas: 3 }),
    ];
    const [key, changed] = ['k'.repeat(400), []];
    await leaf.watch((name) => changed.push(name));
    const value = new Uint8Array(LARGEST).fill(7);
    await hub.put(key, value, { ttlMs: HOUR + 1, ifAbsent: true });
    const { version } = await hub.read(key);
    const held = await leaf.read(key);
    assert.deepEqual([held.version, Buffer.compare(held.bytes, value)], [version, 0]);
    assert.ok(held.remainingMs > HOUR / 2 && held.remainingMs < 2 * HOUR, `${held.remainingMs}`);
    assert.equal(await leaf.put(key, value, { ifAbsent: true }), false);
    assert.ok(await leaf.put(key, value, { ifVersion: version }));
    assert.equal(await leaf.delete(key), true);
    assert.deepEqual([await leaf.read(key), await leaf.read('none')], [undefined, undefined]);
    await until(`a change in ${bucket} is told`, () => changed.includes(key));
    assert.doesNotMatch(network.leaf.lines.join(''), /maximum payload/i);
  },

  async 'reads ignore a mirror that lags, or mirrors an earlier bucket'(t, open, bucket) {
    const [stream, mirror] = [`KV_${bucket}`, `mirror-${bucket}`];
    await network.addBucket(bucket);
    const leaf = await open(network.leaf);
    await leaf.put('k', Uint8Array.of(1));
    const config = { name: mirror, mirror: { name: stream }, mirror_direct: true };
    await network.api(`STREAM.CREATE.${mirror}`, config);
    const direct = `$JS.API.DIRECT.GET.${stream}.$KV.${bucket}.${tokenOf('k')}`;
    const ask = () => network.connection.request(direct, '', { timeout: LONG_TIMEOUT_MS });
    await until(
      'the mirror answers',
      async () => (await ask()).headers.get('Nats-Stream') === mirror,
    );
    // Recreate the bucket. The mirror takes some seconds to notice, and answers every other read.
    await network.api(`STREAM.DELETE.${stream}`);
    await network.addBucket(bucket);
    // The mirror's sequence number first equals the new bucket's, and then is lower.
    for (const byte of [2, 3]) {
      await leaf.put('k', Uint8Array.of(byte));
      const held = await Promise.all(Array.from({ length: 20 }, () => leaf.read('k')));
      assert.deepEqual(new Set(held.map(({ bytes }) => bytes[0])), new Set([byte]));
    }
  },

  async 'a client of a leaf node turns on allow_direct if it is off'(t, open, bucket) {
    await network.addBucket(bucket, { allow_direct: false, max_age: 200 * 24 * HOUR * 1e6 });
    const { config } = await network.api(`STREAM.INFO.KV_${bucket}`);
    const leaf = await open(network.leaf);
    await leaf.put('k', new Uint8Array(900_000));
    const held = await Promise.all([leaf.read('k'), leaf.read('k')]);
    assert.deepEqual([held[0].bytes.length, held[1].bytes.length], [900_000, 900_000]);
    const changed = await network.api(`STREAM.INFO.KV_${bucket}`);
    assert.deepEqual(changed.config, { ...config, allow_direct: true });
  },

  async 'where direct reads cannot be allowed, values of 760 KiB are read'(t, open, bucket) {
    await network.addBucket(bucket, { allow_direct: false });
    const leaf = await open(network.limitedLeaf);
    await leaf.put('k', new Uint8Array(760 * 1024));
    assert.equal((await leaf.read('k')).bytes.length, 760 * 1024);
    assert.equal((await network.api(`STREAM.INFO.KV_${bucket}`)).config.allow_direct, false);
  },

  async 'a user who may not read directly asks the leader'(t, open, bucket) {
    await network.addBucket(bucket);
    const leaf = await open(network.limitedLeaf);
    await leaf.put('k', Uint8Array.of(1));
    for (const held of [await leaf.read('k'), await leaf.read('k')]) assert.equal(held.bytes[0], 1);
  },

  async 'a member without JetStream, and a leaf node with max_payload 2MB, ask the leader'(
    t,
    open,
    bucket,
  ) {
    await network.addBucket(bucket, { allow_direct: false });
    for (const server of [network.member, network.wideLeaf]) {
      const store = await open(server);
      const key = 'k'.repeat(1024);
      await store.put(key, new Uint8Array(LARGEST));
      assert.equal((await store.read(key)).bytes.length, LARGEST);
    }
    assert.equal((await network.api(`STREAM.INFO.KV_${bucket}`)).config.allow_direct, false);
  },

  async 'where JetStream is missing or too old, connect names the setting'(t, open) {
    for (const [server, settings, message] of [
      [network.unmappedLeaf, {}, /default_js_domain/],
      [network.leafOfOld, {}, /2\.12\.2.*2\.12\.3/],
      [network.hub, { user: 'none' }, /jetstream: enabled/],
    ]) {
      await assert.rejects((await open(server, settings)).connect(), { ...UNSUPPORTED, message });
    }
  },

  async "connect reports an account's limits, and a bucket within them works"(t, open) {
    const limited = (maxBytes) =>
      open(network.hub, { user: 'limited', ...(maxBytes && { maxBytes }) });
    await assert.rejects((await limited()).connect(), /max bytes/);
    await assert.rejects((await limited(2_000_000)).connect(), /insufficient storage/);
    const store = await limited(100_000);
    for (let at = 0; at < 12; at++) assert.ok(await store.put(`k${at}`, new Uint8Array(50_000)));
  },

  async 'a read whose reply is late is not sent again'(t, open, bucket, port) {
    const line = await TcpProxy.forTest(t, network.hub[port]);
    const store = await open({ [port]: line.port });
    await store.put('k', new Uint8Array(900_000));
    const asked = await overheard(t, `$JS.API.STREAM.MSG.GET.KV_${bucket}`);
    line.holdExisting('down');
    const reading = store.read('k');
    await until('a second request is sent', () => asked.length >= 2);
    line.release();
    assert.equal((await reading).bytes.length, 900_000);
    assert.equal(asked.filter((body) => body.includes(`.${tokenOf('k')}"`)).length, 1);
  },

  async 'a read whose reply is lost is sent again'(t, open, bucket, port) {
    const line = await TcpProxy.forTest(t, network.hub[port]);
    const store = await open({ [port]: line.port });
    await store.put('k', Uint8Array.of(1));
    let replies = 0;
    line.down.rewrite = (text) => {
      if (!text.includes('stream_msg_get_response')) return text;
      replies++;
      return replies > 2 ? text : '';
    };
    assert.equal((await store.read('k')).bytes[0], 1);
    assert.ok(replies > 2);
  },

  async 'a full bucket with discard new makes room, oldest entries first'(t, open, bucket) {
    await network.addBucket(bucket, { max_bytes: 200_000 });
    const store = await open(network.hub, { maxBytes: 200_000 });
    const put = (key, bytes = 10_000) => store.put(key, new Uint8Array(bytes));
    const has = async (key) => (await store.read(key)) !== undefined;
    for (let at = 0; at < 40; at++) await put(`k${at}`);
    assert.deepEqual([await has('k0'), await has('k25'), await has('k39')], [false, true, true]);
    await Promise.all(Array.from({ length: 8 }, (_, at) => put(`burst${at}`)));
    await put('large', 190_000);
    await assert.rejects(put('too large', 210_000), /maximum bytes/);
    assert.equal(await has('large'), true);
  },

  async 'a lease is given back in a bucket with deny_delete'(t, open, bucket) {
    await network.addBucket(bucket);
    const store = await open(network.hub);
    const { release } = await store.lease('k');
    assert.equal(await store.lease('k'), undefined);
    await release(signal());
    assert.ok(await store.lease('k'));
    await release(signal());
    assert.equal(await store.lease('k'), undefined);
  },

  async 'max_age of a bucket ends entries, and max_msg_size refuses values'(t, open, bucket) {
    await network.addBucket(bucket, { max_age: (HOUR / 4) * 1e6, max_msg_size: 1000 });
    const store = await open(network.hub);
    await store.put('k', Uint8Array.of(1));
    assert.ok((await store.read('k')).remainingMs < HOUR / 2);
    await store.put('k', Uint8Array.of(1), { ttlMs: Infinity });
    assert.equal((await store.read('k')).remainingMs, Infinity);
    await assert.rejects(store.put('k', new Uint8Array(1000)), /message size exceeds/);
  },

  async 'a bucket that would lose or refuse entries is refused, with each setting'(
    t,
    open,
    bucket,
  ) {
    const unfit = { retention: 'interest', discard_new_per_subject: true, no_ack: true };
    await network.addBucket(bucket, {
      ...unfit,
      allow_msg_ttl: false,
      subject_delete_marker_ttl: 0,
    });
    const message = /allow_msg_ttl.*marker TTL.*retention.*discard_new_per_subject.*no_ack/;
    await assert.rejects((await open(network.hub)).connect(), { ...UNSUPPORTED, message });
  },
};

describe('in a network of NATS', { concurrency: 4 }, () => {
  let buckets = 0;
  for (const [way, { port, engine }] of Object.entries(WAYS)) {
    for (const [rule, check] of Object.entries(RULES)) {
      test(`${way}: ${rule}`, (t) => {
        const bucket = `b${buckets++}`;
        const open = async (server, settings = {}) => {
          const store = (await engine(t, server[port], bucket, settings))[STORE];
          t.after(() => store.close());
          return callsOf(store);
        };
        return check(t, open, bucket, port);
      });
    }
  }
});
