/** The client workloads of the server benchmark. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import { promisify } from 'node:util';

import WebSocket from 'ws';

const run = promisify(execFile);
const VALUE = 'v'.repeat(64);
const SUBPROTOCOL = 'tidecache.resp3.v1';

/** Returns a command as RESP. */
const command = (...words) =>
  `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`;

/** The key that redis-benchmark writes for a number. */
const keyOf = (number) => `key:${String(number).padStart(12, '0')}`;

/** Runs redis-benchmark with 50 connections and `threads`. Resolves with its rate and p99. */
export async function benchmark({ respPort, op, pipeline, keys, count, threads }) {
  const words = ['-p', respPort, '-t', op, '-n', count, '-r', keys, '-d', 64, '-P', pipeline];
  if (threads !== undefined) words.push('--threads', threads);
  const { stdout } = await run('redis-benchmark', [...words, '--csv'].map(String));
  const [heads, values] = stdout.trim().split('\n').slice(-2).map(cells);
  const of = (name) => Number(values[heads.indexOf(name)]);
  return { rps: of('rps'), p99Ms: of('p99_latency_ms') };
}

const cells = (line) => line.split(',').map((cell) => cell.replaceAll('"', ''));

/** Sets `keys` keys in pipelines, with a TTL of one hour if `hasTtl`. */
export async function fill({ respPort, keys, hasTtl = false }) {
  const socket = net.connect({ host: '127.0.0.1', port: respPort });
  await once(socket, 'connect');
  const replies = countReplies(socket);
  const life = hasTtl ? ['EX', '3600'] : [];
  for (let at = 0; at < keys; at += 1000) {
    const batch = Array.from({ length: Math.min(1000, keys - at) }, (_, one) =>
      command('SET', keyOf(at + one), VALUE, ...life),
    );
    const told = replies(batch.length, '+OK\r\n'.length);
    socket.write(batch.join(''));
    await told;
  }
  socket.destroy();
}

/** Returns a function that resolves when `count` replies of `length` bytes have arrived. */
function countReplies(socket) {
  let missing = 0;
  let done;
  let fail;
  socket.on('error', (error) => fail(error));
  socket.on('data', (bytes) => {
    missing -= bytes.length;
    if (missing < 0) socket.destroy(new Error(`another answer: ${bytes.subarray(0, 80)}`));
    if (missing === 0) done();
  });
  return (count, length) =>
    new Promise((resolve, reject) => {
      [missing, done, fail] = [missing + count * length, resolve, reject];
    });
}

/**
 * Reads stored keys over `connections` WebSockets, each of which sends one frame of `batch`
 * commands at a time. Resolves with the wall-clock milliseconds.
 */
export async function readBySockets({ ws, keys, connections, batch, count }) {
  const pages = await Promise.all(Array.from({ length: connections }, () => open(ws)));
  let left = count / batch;
  const start = performance.now();
  await Promise.all(
    pages.map(async (page, at) => {
      let key = at;
      while (left-- > 0) {
        const words = [];
        for (let one = 0; one < batch; one++) {
          key = (key * 1_103_515_245 + 12_345) % keys;
          words.push(command('GET', keyOf(key)));
        }
        await page(words.join(''), batch * REPLY_BYTES);
      }
    }),
  );
  const wallMs = performance.now() - start;
  pages.forEach((page) => page.socket.terminate());
  return wallMs;
}

const REPLY_BYTES = command(VALUE).length - '*1\r\n'.length;

/** Opens a WebSocket. Returns a function that sends a frame and waits for `length` reply bytes. */
async function open(url) {
  const socket = new WebSocket(url, SUBPROTOCOL, { perMessageDeflate: false });
  await once(socket, 'open');
  let missing = 0;
  let done;
  let fail;
  socket.on('message', (bytes) => {
    missing -= bytes.length;
    if (missing < 0) fail(new Error(`another answer: ${bytes.subarray(0, 80)}`));
    if (missing === 0) done();
  });
  socket.on('close', () => fail?.(new Error('the server closed a WebSocket')));
  const ask = (text, length) =>
    new Promise((resolve, reject) => {
      [missing, done, fail] = [length, resolve, reject];
      // Send a binary frame: a bridge forwards raw bytes, and text frames must be valid UTF-8.
      socket.send(Buffer.from(text));
    });
  return Object.assign(ask, { socket });
}
