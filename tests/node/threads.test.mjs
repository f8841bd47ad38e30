/** A node with several threads gives the same replies as one with a single thread. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { Client } from '../lib/cluster/node-clients.mjs';
import { Push, command, replies, version } from '../lib/cluster/resp.mjs';
import { forSeeds } from '../lib/random.mjs';
import { withNative } from '../lib/servers/native.mjs';
import { letTimePass, until } from '../lib/wait.mjs';

const threads = (count, ...more) => ({ flags: ['--threads', String(count), ...more] });
const KEYS = 40;
const ROUNDS = 60;

/**
 * Longer than the replies that one of four shards returns per batch. Four such values exceed a
 * frame.
 */
const LONG = 'x'.repeat(300_000);

/** Returns a random standard command. */
function standard(random) {
  const key = () => `key:${random.below(KEYS)}`;
  const keys = () => Array.from({ length: 1 + random.below(6) }, key);
  const value = () => (random.happens(0.03) ? LONG : `value ${random.below(1000)}`);
  const rare = () =>
    random.pick([
      ['DBSIZE'],
      ['FLUSHDB'],
      ['HELLO', random.pick(['2', '3'])],
      ['INFO', 'keyspace'],
      ['CLIENT', 'LIST'],
      ['NOSUCH', key()],
      ['TC.GET', key()],
      ['GET'],
      ['MSET', key()],
      ['SET', key(), 'a', 'EX', '99999999'],
      ['PING', 'message'],
    ]);
  const usual = () =>
    random.pick([
      ['GET', key()],
      ['GET', key()],
      ['SET', key(), value()],
      ['SET', key(), value(), 'EX', '1000', random.pick(['NX', 'XX'])],
      ['DEL', ...keys()],
      ['EXISTS', ...keys()],
      ['MGET', ...keys()],
      ['MSET', ...keys().flatMap((one) => [one, value()])],
      ['EXPIRE', key(), random.pick(['0', '500', '2000'])],
      ['TTL', key()],
    ]);
  return random.happens(0.1) ? rare() : usual();
}

/** Returns a random `TC.` command, as a cluster client sends it. `ms` is about the current time. */
function versioned(random, ms) {
  const key = `${random.pick(['a', 'b'])}:${random.below(KEYS)}`;
  const drawn = version(ms + random.below(200), random.below(3));
  const end = String(ms + 1_000_000 + random.below(3));
  return random.pick([
    ['TC.GET', key],
    ['TC.GET', key, 'DIGEST'],
    ['TC.PUT', key, drawn, end, '0', `value ${random.below(1000)}`],
    ['TC.PUT', key, drawn, end, '7', LONG],
    ['TC.PUT', key, drawn, end, '0'],
    ['TC.TOUCH', key, drawn, end],
    ['TC.LEASE', key, String(random.below(3)), '600000'],
    random.happens(0.2) ? ['TC.CLEAR', random.pick(['a', 'b', '']), drawn] : ['DBSIZE'],
  ]);
}

/** Removes the parts of a reply that depend on the time or the connection. */
function lasting([name], answer) {
  if (name === 'TTL') return Math.sign(answer);
  if (name === 'HELLO') return answer.filter((_, at) => at !== answer.indexOf('id') + 1);
  if (name === 'CLIENT') return answer.replace(/id=\d+|age=\d+/g, '');
  if (Array.isArray(answer) && ['forgot', 'denied'].includes(answer[0])) return answer[0];
  return answer;
}

/** Sends commands, split in two at a random byte, and resolves with the replies. */
async function ask(wire, random, list) {
  const bytes = Buffer.concat([...list, ['PING', 'the end']].map(command));
  const cut = random.below(bytes.length);
  wire.text = '';
  wire.say(bytes.subarray(0, cut));
  if (random.happens(0.2)) await letTimePass(1);
  wire.say(bytes.subarray(cut));
  const text = await wire.heard('the end\r\n');
  const answers = replies(Buffer.from(text, 'latin1'), (part) => part.toString('latin1'));
  assert.equal(answers.length, list.length + 1);
  return list.map((words, at) => lasting(words, answers[at]));
}

/** Sends the same commands to nodes with one and with four threads. */
function compare(greetings, draw) {
  // No lease may expire during the test, since the two nodes would expire it at different times.
  const flags = ['--max-timeout', '10m'];
  return withNative(threads(1, ...flags), (one) =>
    withNative(threads(4, ...flags), async (four) => {
      // Wait until current versions are above the lowest that a new node accepts.
      await letTimePass(600);
      await forSeeds(4, async (random) => {
        const wires = [one.connect(), four.connect()];
        for (const wire of wires) await ask(wire, random, [['FLUSHDB'], ...greetings]);
        const ms = Date.now();
        for (let round = 0; round < ROUNDS; round++) {
          const length = 1 + random.below(random.pick([1, 4, 40]));
          const list = Array.from({ length }, () => draw(random, ms));
          const [expected, told] = await Promise.all(wires.map((wire) => ask(wire, random, list)));
          list.forEach((words, at) => {
            const shown = words.map((word) => String(word).slice(0, 40)).join(' ');
            assert.deepEqual(told[at], expected[at], `round ${round}, command ${at}: ${shown}`);
          });
        }
        wires.forEach((wire) => wire.end());
      });
    }),
  );
}

test('standard commands have the same answers, in the same order', () => compare([], standard));

test('versioned commands have the same answers, in the same order', () =>
  compare([['TC.HELLO', '1', '1']], versioned));

test('after a clear is acknowledged no connection reads an old entry', () =>
  withNative(threads(3), async (native) => {
    const clients = await Promise.all(Array.from({ length: 6 }, () => Client.open(native.ws)));
    const keys = Array.from({ length: 100 }, (_, at) => `app:${at}`);
    for (const client of clients) await client.ask(['TC.HELLO', '1', '1']);
    await letTimePass(600);
    for (const [at, client] of clients.entries()) {
      assert.deepEqual(await client.ask(['MSET', ...keys.flatMap((key) => [key, 'v'])]), ['OK']);
      const clear = at % 2 ? ['FLUSHDB'] : ['TC.CLEAR', 'app', version(Date.now() + 100)];
      assert.deepEqual(await client.ask(clear), ['OK']);
      const told = await Promise.all(clients.map((one) => one.ask(['MGET', ...keys])));
      assert.ok(told.flat(2).every((value) => value === null));
      // Wait until the clock has passed the version of the clear.
      await letTimePass(110);
    }
  }));

test('subscribers receive the changes of a key in order, from every thread', () =>
  withNative(threads(3), async (native) => {
    const [first, second, ...writers] = await Promise.all(
      Array.from({ length: 6 }, () => Client.open(native.ws, { textOf: (text) => text })),
    );
    const listeners = [first, second];
    for (const one of listeners) await one.ask(['TC.HELLO', '1', '1', 'PUSH']);
    const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
    for (let round = 0; round < 10; round++) {
      const sets = keys.map((key) => ['SET', key, String(round)]);
      await Promise.all(writers.map((writer) => writer.ask(...sets)));
    }
    const count = 10 * keys.length * writers.length;
    for (const { heard } of listeners) {
      await until(`all ${count} changes are heard`, () => heard.length >= count);
      assert.ok(heard.every((one) => one instanceof Push) && heard.length === count);
      const last = new Map();
      heard.forEach(({ values: [kind, key, drawn, seq] }, at) => {
        assert.deepEqual([String(kind), Number(seq)], ['invalidate', at + 1]);
        const name = Buffer.from(key).toString();
        assert.ok(Buffer.compare(Buffer.from(drawn), last.get(name) ?? Buffer.alloc(16)) > 0);
        last.set(name, Buffer.from(drawn));
      });
      assert.equal(last.size, keys.length);
      heard.length = 0;
    }
    await first.ask(['FLUSHDB']);
    await until('it has heard of the clear from each thread', () => second.heard.length === 3);
    assert.equal(first.heard.length, 0, 'who writes knows');
  }));

test('of many parallel SET NX one succeeds, on any thread', () =>
  withNative(threads(3), async (native) => {
    for (let at = 0; at < 10; at++) {
      const put = { method: 'PUT', body: 'x', headers: { 'if-none-match': '*' } };
      const all = Array.from({ length: 20 }, () => native.fetch(`/v1/kv/k${at}`, put));
      const told = (await Promise.all(all)).map(({ status }) => status).sort();
      assert.deepEqual(told, [204, ...Array.from({ length: 19 }, () => 412)]);
    }
  }));

test('a client that reads nothing does not block other clients', () =>
  withNative(threads(3), async (native) => {
    const wire = native.connect();
    const keys = Array.from({ length: 8 }, (_, at) => `long:${at}`);
    wire.say(Buffer.concat(keys.map((key) => command(['SET', key, LONG]))));
    await wire.heard('+OK\r\n'.repeat(keys.length));
    wire.socket.pause();
    wire.say(
      Buffer.concat(Array.from({ length: 2_000 }, (_, at) => command(['GET', keys[at % 8]]))),
    );
    const other = native.connect();
    for (const key of keys) {
      other.text = '';
      await other.say(command(['EXISTS', key])).heard(':1\r\n');
    }
    assert.ok((await native.metrics()).hits_total < 2_000, 'not all is read ahead');
    assert.doesNotMatch(native.lines.join(), /panicked/);
  }));

test('a client may send a pipeline longer than all buffers before it reads a reply', () =>
  withNative(threads(2), async (native) => {
    const wire = native.connect();
    wire.socket.pause();
    const pairs = Array.from({ length: 120 }, (_, at) => [
      command(['SET', `long:${at % 8}`, LONG]),
      command(['GET', `long:${at % 8}`]),
    ]);
    const tooLong = command(['SET', 'long:0', LONG.repeat(4)]);
    const all = Buffer.concat([...pairs.flat(), tooLong, command(['PING'])]);
    await new Promise((resolve) => wire.socket.end(all, resolve));
    wire.socket.resume();
    await wire.closed;
    const answers = wire.text.replaceAll(`+OK\r\n$${LONG.length}\r\n${LONG}\r\n`, '.');
    assert.match(answers, /^\.{120}-ERR a command is longer than 1 MiB[^\n]*\n\+PONG\r\n$/);
  }));

test('the metrics count the evictions and bytes of all threads, and no cleared entry', () =>
  withNative(threads(2, '--max-weight', '2mb'), async (native) => {
    const value = 'x'.repeat(10_000);
    const sets = Array.from({ length: 400 }, (_, at) => command(['SET', `key:${at}`, value]));
    const wire = native.connect().say(Buffer.concat([...sets, command(['PING'])]));
    await wire.heard('+PONG\r\n');
    const full = await native.metrics();
    assert.equal(full.evictions_total, sets.length - full.entries);
    assert.ok(full.weight_bytes > full.entries * value.length && full.weight_bytes <= 2 << 20);
    await wire.say('FLUSHDB\r\nDBSIZE\r\n').heard('+OK\r\n:0\r\n');
    const { entries, weight_bytes: bytes, evictions_total: evictions } = await native.metrics();
    assert.deepEqual([entries, bytes, evictions], [0, 0, full.evictions_total]);
  }));

test('--threads fails with too little memory, on a gateway, or with 65 threads', async () => {
  const start = (count, ...flags) =>
    withNative({ flags: ['--threads', count, ...flags] }, () => undefined);
  await assert.rejects(start('4', '--max-weight', '128KiB'), /threads: each has its part of/);
  await assert.rejects(start('4', '--engine', 'redis://127.0.0.1:1'), /threads: a gateway has one/);
  await assert.rejects(start('65'), /threads: /);
});
