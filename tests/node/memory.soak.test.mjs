/**
 * The memory of `tidecache-node` does not grow under full load, from long-lived connections and
 * ones that close in the middle of a command. `MINUTES=10` gives a long run (`cargo xtask soak
 * node`).
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { Client } from '../lib/cluster/node-clients.mjs';
import { Random } from '../lib/random.mjs';
import { withNative } from '../lib/servers/native.mjs';

const MINUTES = Number(process.env.MINUTES ?? 0);
const SEED = Number(process.env.SEED ?? 1);
/** The number of connections, and of commands in a batch. */
const [TALKERS, BATCH] = [16, 200];
const KEYS = 200_000;
/** A short run has a smaller node, which is full sooner. */
const [ENTRIES, WEIGHT] = MINUTES > 0 ? [20_000, '8MiB'] : [2_500, '1MiB'];
const FLAGS = ['--max-entries', String(ENTRIES), '--max-weight', WEIGHT, '--max-ttl', '1m'];
/** After this many commands the node is full and has evicted more entries than it holds. */
const WARM = 10 * ENTRIES;
/** The minimum number of commands after the warm-up. Their values total twice `SLACK_BYTES`. */
const COMMANDS = 100_000;
/** Memory that the allocator may keep. */
const SLACK_BYTES = 8 << 20;

/** Returns a batch of random, valid commands. */
function commands(below) {
  let text = '';
  for (let at = 0; at < BATCH; at++) {
    const key = `key:${below(KEYS)}`;
    const value = 'v'.repeat(below(1_000));
    const words = [
      `GET ${key}`,
      `SET ${key} "${value}"`,
      `SET ${key} "${value}" PX ${1 + below(5_000)}`,
      `MGET ${key} key:${below(KEYS)}`,
      `DEL ${key}`,
      `PEXPIRE ${key} ${1 + below(5_000)}`,
    ];
    text += `${words[below(words.length)]}\r\n`;
  }
  return text;
}

/** Sends one batch after the other until `isOver()`, and counts the commands in `counts`. */
async function talk(native, below, counts, isOver) {
  const wire = native.connect();
  while (!isOver()) {
    const end = `end-${below(2 ** 30)}`;
    wire.text = '';
    wire.say(`${commands(below)}PING ${end}\r\n`);
    await wire.heard(`${end}\r\n`);
    assert.doesNotMatch(wire.text, /^-/m);
    counts.commands += BATCH;
  }
  wire.end();
}

/** Keeps opening short connections: with half a command, as a subscriber, and over HTTP. */
async function visit(native, below, counts, isOver) {
  while (!isOver()) {
    const wire = native.connect().say('PING\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$500\r\nhalf');
    await wire.heard('+PONG\r\n');
    wire.end();
    const page = await Client.open(native.ws);
    await page.ask(['TC.HELLO', '1', '1', 'PUSH'], ['GET', `key:${below(KEYS)}`]);
    page.socket.terminate();
    const where = `/v1/kv/key%3A${below(KEYS)}`;
    assert.equal((await native.fetch(where, { method: 'PUT', body: 'by HTTP' })).status, 204);
    await (await native.fetch(where)).arrayBuffer();
    counts.visits++;
  }
}

const memoryOf = ({ child }) =>
  Number(/^VmRSS:\s*(\d+) kB/m.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))[1]) * 1024;

test('memory is steady under full load', () =>
  withNative({ flags: FLAGS }, async (native) => {
    const chance = new Random(SEED);
    const below = (count) => chance.below(count);
    const counts = { commands: 0, visits: 0 };
    const load = async (isOver) => {
      const talkers = Array.from({ length: TALKERS }, () => talk(native, below, counts, isOver));
      await Promise.all([...talkers, visit(native, below, counts, isOver)]);
      return memoryOf(native);
    };
    const before = await load(() => counts.commands >= WARM);
    const end = performance.now() + MINUTES * 60_000;
    const after = await load(() => counts.commands >= WARM + COMMANDS && performance.now() > end);
    const { sockets, entries } = await native.metrics();
    console.log(`# SEED=${SEED} ${JSON.stringify({ ...counts, before, after, sockets, entries })}`);
    assert.ok(after < before * 1.1 + SLACK_BYTES, `${before} bytes have become ${after}`);
  }));

test('an idle WebSocket takes at most 32 KiB, also after a large value', () =>
  withNative({ flags: [] }, async (native) => {
    const value = 'v'.repeat(200_000);
    const clients = [];
    const connect = async (count) => {
      for (let opened = 0; opened < count; opened++) {
        const client = await Client.open(native.ws);
        clients.push(client);
        client.send('SET', 'report', value);
        client.send('GET', 'report');
        const [, found] = await client.take(2);
        assert.ok(found === value);
      }
      return memoryOf(native);
    };
    const before = await connect(10);
    const each = ((await connect(150)) - before) / 150;
    for (const { socket } of clients) socket.terminate();
    assert.ok(each <= 32 * 1024, `a connection takes ${each} bytes`);
  }));
