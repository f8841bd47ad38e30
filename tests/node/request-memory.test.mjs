/**
 * The memory use of `tidecache-node`: reading a request takes at most ten times its size. Also
 * tests the replies to requests that exceed a limit.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import test from 'node:test';

import { FRAMES_TYPE } from '../lib/cluster/node-clients.mjs';
import { withNative } from '../lib/servers/native.mjs';

const MIB = 1 << 20;

/** Returns the peak memory of a server in bytes. macOS only has the current size. */
function peakBytes({ child: { pid } }) {
  if (process.platform !== 'linux') {
    return 1024 * Number(execFileSync('ps', ['-o', 'rss=', '-p', String(pid)]));
  }
  return 1024 * Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]);
}

/** Asserts that a server grows by at most `limit` bytes during `send`, and returns its result. */
async function within(native, limit, send) {
  // Warm up first, so that loading the server's code does not count as growth.
  await post(native, '/pipeline', [['MGET', 'a', 'b', 'c']]);
  const before = peakBytes(native);
  const result = await send();
  const grown = peakBytes(native) - before;
  assert.ok(grown <= limit, `it has grown by ${grown} bytes, more than ${limit}`);
  return result;
}

async function post(native, where, commands) {
  const body = typeof commands === 'string' ? commands : JSON.stringify(commands);
  return (await native.fetch(where, { method: 'POST', body })).json();
}

const repeated = (element, count) => `[${Array(count).fill(element).join()}]`;

const SHAPES = [
  ['small objects', '/', repeated('{"a":1}', MIB / 8), /must be strings, numbers or booleans/],
  ['too many words', '/', repeated('1', MIB / 2), /more than 32768 words/],
  ['too many commands', '/pipeline', repeated('[1]', MIB / 4), /at most 1024 commands/],
  ['numbers that grow', '/pipeline', repeated(repeated('1e15', 200), 1024), /unknown command/],
];

for (const [shape, where, body, expected] of SHAPES) {
  test(`an Upstash body of ${shape} takes at most ten times its size`, () =>
    withNative({}, async (native) => {
      const answer = await within(native, 10 * body.length, () => post(native, where, body));
      assert.match([answer].flat()[0].error, expected);
    }));
}

test('a frame of short commands for several threads takes at most ten times its size', () =>
  withNative({ flags: ['--threads', '2'] }, async (native) => {
    const body = 'DBSIZE\n'.repeat(75_000);
    const options = { method: 'POST', body, headers: { 'content-type': FRAMES_TYPE } };
    const send = async () => (await native.fetch('/v1/frames', options)).text();
    assert.equal(await within(native, 10 * body.length, send), ':0\r\n'.repeat(75_000));
  }));

test('a pipeline that is invalid or too long runs no command, and a bad command fails alone', () =>
  withNative({}, async (native) => {
    for (const end of [',', ',[1e999]]', ']]', `${',["PING"]'.repeat(1024)}]`]) {
      const { error } = await post(native, '/pipeline', `[["INCR","n"]${end}`);
      assert.match(error, /must be a JSON array|at most 1024 commands/);
    }
    const commands = [['INCR', 'n'], 'PING', ['INCR', 'n', null], ['INCRBY', 'n', 2]];
    assert.deepEqual(await post(native, '/pipeline', commands), [
      { result: 1 },
      { error: 'ERR a command must be a JSON array' },
      { error: 'ERR the arguments of a command must be strings, numbers or booleans' },
      { result: 3 },
    ]);
  }));

for (const threads of ['1', '2']) {
  test(`a reply above 1 MiB names the limit and is not kept, with --threads ${threads}`, () =>
    withNative({ flags: ['--threads', threads] }, async (native) => {
      await post(native, '/', ['SET', 'a', 'x'.repeat(600_000)]);
      assert.match((await post(native, '/', ['MGET', 'a', 'a'])).error, /longer than 1 MiB/);
      const reads = Array(200).fill(['MGET', 'a', 'b', 'c', 'd']);
      const commands = [['MULTI'], ...reads, ['INCR', 'n'], ['EXEC'], ['INCR', 'n']];
      const answers = await within(native, 40 * MIB, () => post(native, '/pipeline', commands));
      assert.match(answers.at(-2).error, /longer than 1 MiB/);
      assert.deepEqual(answers.at(-1), { result: 2 });
    }));
}
