/** Warm restarts: what `state_file` keeps, and when a node must not use it. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';

import { Client } from '../lib/cluster/node-clients.mjs';
import { version } from '../lib/cluster/resp.mjs';
import { Native, program, withNative } from '../lib/servers/native.mjs';
import { LONG_TIMEOUT_MS, until } from '../lib/wait.mjs';

/** Returns the path of a state file, and a function that starts a node with it. */
function place(t) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'tidecache-warm-'));
  const [file, started] = [path.join(folder, 'state'), []];
  t.after(async () => {
    for (const native of started) await native.end();
    fs.rmSync(folder, { recursive: true, force: true });
  });
  const start = async (...flags) => {
    started.push(await Native.start({ flags: ['--state-file', file, ...flags] }));
    return started.at(-1);
  };
  return { folder, file, start };
}

/** Sends inline commands, and resolves with one line for each reply. */
async function ask(native, ...commands) {
  const wire = native.connect().say(`${commands.join('\r\n')}\r\nECHO end\r\n`);
  const text = await wire.heard('$3\r\nend\r\n');
  wire.end();
  const lines = text.split('\r\n').filter((line) => !/^\$\d/.test(line));
  return lines.slice(0, -2);
}

const stop = async (native) => assert.equal((await native.end('SIGTERM')).code, 0);

const logged = (native, name) =>
  native.lines.map((line) => JSON.parse(line)).find(({ event }) => event === name);

/** Starts a node, sets the key `k`, and stops the node so that it writes its state file. */
async function saveOne(start, ...flags) {
  const native = await start(...flags);
  await ask(native, 'SET k old');
  await stop(native);
}

function refusal(file, ...flags) {
  const words = ['--listen', '127.0.0.1:0', '--state-file', file, ...flags];
  const { status, stderr } = spawnSync(program, words, {
    encoding: 'utf8',
    timeout: LONG_TIMEOUT_MS,
  });
  assert.ok(status > 0, stderr);
  return stderr;
}

test('entries and deadlines outlive stops, also with other threads and policies', async (t) => {
  const { folder, file, start } = place(t);
  const keys = Array.from({ length: 500 }, (_, at) => `key:${at}`);
  let native = await start();
  await ask(native, 'SET flushed 1', 'FLUSHDB', 'SET deleted 1', 'DEL deleted', 'SET brief 1 PX 1');
  await ask(native, ...keys.map((key) => `SET ${key} ${key} EX 600`));
  const large = Buffer.alloc(1 << 20, '\0\xff\r\n', 'latin1');
  await native.fetch('/v1/kv/large', { method: 'PUT', body: large });
  const tag = (await native.fetch('/v1/kv/large', { method: 'HEAD' })).headers.get('etag');
  for (const flags of [['--threads', '3'], ['--threads', '2', '--policy', 'adaptive'], []]) {
    await stop(native);
    assert.equal(fs.statSync(file).mode & 0o777, 0o600);
    native = await start(...flags);
    assert.deepEqual(fs.readdirSync(folder), ['state.lock']);
    assert.equal(logged(native, 'restored').entries, 501);
    assert.deepEqual(await ask(native, ...keys.map((key) => `GET ${key}`)), keys);
    const [gone, ttl] = await ask(native, 'EXISTS flushed deleted brief', 'PTTL key:0');
    assert.equal(gone, ':0');
    assert.ok(ttl.slice(1) > 400_000 && ttl.slice(1) < 600_000, ttl);
    const response = await native.fetch('/v1/kv/large');
    assert.equal(response.headers.get('etag'), tag);
    assert.ok(large.equals(Buffer.from(await response.arrayBuffer())));
  }
  const replies = await ask(native, 'SET key:0 new', 'GET key:0', 'FLUSHDB', 'GET key:1');
  assert.deepEqual(replies, ['+OK', 'new', '+OK', '$-1']);
});

test('after a crash a node is empty, not as it was at the stop before', async (t) => {
  const { start } = place(t);
  await saveOne(start);
  const native = await start();
  assert.deepEqual(await ask(native, 'GET k', 'SET k new'), ['old', '+OK']);
  await native.end('SIGKILL');
  assert.deepEqual(await ask(await start(), 'GET k'), ['$-1']);
});

test('the limits of the next start apply to what was saved', async (t) => {
  const { start } = place(t);
  const first = await start();
  await ask(first, ...Array.from({ length: 100 }, (_, at) => `SET k${at} v`));
  await stop(first);
  const native = await start('--max-entries', '10', '--max-ttl', '1h', '--policy', 'lru');
  const [size, ttl] = await ask(native, 'DBSIZE', 'TTL k99');
  assert.equal(size, ':10');
  assert.ok(ttl.slice(1) > 3000 && ttl.slice(1) <= 3601, ttl);
});

test('a node restarted with a lower max_ttl rejects writes older than saved ones', async (t) => {
  const { start } = place(t);
  const put = async (native, key, ms) => {
    const client = await Client.open(native.ws);
    const words = ['TC.PUT', key, version(ms, 0), String(ms + 600_000), '0', 'v'];
    const replies = await client.ask(['TC.HELLO', '1', '1'], words);
    await client.close();
    return String(replies[1]);
  };
  const first = await start('--max-drift', '1ms');
  // Both versions are above the floor, the lowest version that the first node accepts.
  const [older, newer] = [Date.now() + 2, Date.now() + 3];
  await until('the versions are past', () => Date.now() > newer);
  assert.equal(await put(first, 'saved', newer), 'OK');
  await stop(first);
  assert.match(await put(await start('--max-ttl', '1h'), 'unknown', older), /^forgot/);
});

const change = (work) => (file) => fs.writeFileSync(file, work(fs.readFileSync(file)));
/** Returns a function that sets a state file's timestamp to `ms`, and its versions to zero. */
const savedAt = (ms) =>
  change((bytes) => {
    bytes.writeBigUInt64LE(BigInt(ms), 20);
    return bytes.fill(0, 28, 60);
  });

for (const [what, why, flags, spoil] of [
  ['of another epoch', /epoch 1/, ['--epoch', '2']],
  ['of another node', /another id/, ['--id', 'b']],
  ['cut short', /damaged/, [], change((bytes) => bytes.subarray(0, -1))],
  ['changed', /damaged/, [], change((bytes) => bytes.fill('x', bytes.indexOf('old')))],
  ['from the future', /clock/, [], savedAt(Date.now() + 3_600_000)],
  ['older than any entry can be', /max_ttl/, [], savedAt(1)],
  ['empty', /no state file/, [], change(() => '')],
])
  test(`a file that is ${what} is removed, and the node starts empty`, async (t) => {
    const { file, start } = place(t);
    await saveOne(start, '--id', 'a');
    spoil?.(file);
    const native = await start(...flags);
    assert.match(logged(native, 'empty').why, why);
    assert.deepEqual(await ask(native, 'GET k'), ['$-1']);
    assert.equal(fs.existsSync(file), false);
  });

test('the start and --check reject a foreign or newer state file, and keep it', async (t) => {
  const { folder, file, start } = place(t);
  await saveOne(start);
  const newer = fs.readFileSync(file).fill(2, 8, 9);
  for (const flags of [[], ['--check']]) {
    for (const [content, why] of [
      [newer, /state_file: .*state: has format 2, and this server reads format 1/],
      [Buffer.from('my notes\n'), /not a tidecache-node state file/],
    ]) {
      fs.writeFileSync(file, content);
      assert.match(refusal(file, ...flags), why);
      assert.deepEqual(fs.readFileSync(file), content);
    }
    assert.match(refusal(folder, ...flags), /is a folder/);
    assert.match(refusal(path.join(folder, 'none/state'), ...flags), /its folder must exist/);
    assert.match(refusal(file, '--engine', 'redis://127.0.0.1:1', ...flags), /a gateway has no/);
  }
});

test('a start that fails, and --check, lose nothing', async (t) => {
  const { file, start } = place(t);
  await saveOne(start);
  await withNative({}, (other) => assert.match(refusal(file, '--listen', other.at.resp), /in use/));
  const check = ['--check', '--listen', '127.0.0.1:0', '--state-file', file];
  assert.equal(spawnSync(program, check).status, 0);
  assert.deepEqual(await ask(await start(), 'GET k'), ['old']);
});

test('a second node cannot use a state file, unless the first one is stopping', async (t) => {
  const { file, start } = place(t);
  const first = await start('--drain', '1h');
  assert.match(refusal(file), /another process uses the state file/);
  // A request whose body is missing keeps the first node draining.
  const slow = first.connect(Number(new URL(first.http).port));
  slow.say('PUT /v1/kv/k HTTP/1.1\r\nhost: a\r\ncontent-length: 4\r\nexpect: 100-continue\r\n\r\n');
  await slow.heard('Continue\r\n\r\n');
  first.child.kill('SIGTERM');
  await until('it drains', () => logged(first, 'draining'));
  const lines = [];
  const second = Native.start({ flags: ['--state-file', file], lines });
  await until('the second node waits', () => logged({ lines }, 'waiting'));
  slow.say('last');
  assert.deepEqual(await ask(await second, 'GET k'), ['last']);
  await (await second).end();
});

test('a node that cannot save says so and ends with a failure', async (t) => {
  const { folder, start } = place(t);
  const native = await start();
  fs.rmSync(folder, { recursive: true });
  assert.equal((await native.end('SIGTERM')).code, 1);
  await until('it says so', () => /the next start will be empty/.test(native.lines.at(-1)));
});

test('foreign files with the names of the .lock and .tmp files are kept', async (t) => {
  const { file, start } = place(t);
  // The node's own lock file is empty or has one zero byte, so none of these can be its own.
  for (const [ending, text] of [
    ['lock', 'my notes\n'],
    ['lock', '1'],
    ['lock', '\0\0'],
    ['tmp', 'my notes\n'],
  ]) {
    fs.writeFileSync(`${file}.${ending}`, text);
    for (const flags of [['--check'], []]) {
      assert.match(
        refusal(file, ...flags),
        new RegExp(`the .${ending} beside it was not written by`),
      );
    }
    assert.equal(fs.readFileSync(`${file}.${ending}`, 'utf8'), text);
    fs.rmSync(`${file}.${ending}`);
  }
  // A node that is killed while saving leaves such a partial file.
  await saveOne(start);
  fs.renameSync(file, `${file}.tmp`);
  assert.deepEqual(await ask(await start(), 'GET k'), ['$-1']);
  assert.equal(fs.existsSync(`${file}.tmp`), false);
});

test('a node whose lock was removed saves nothing, since another may have served', async (t) => {
  const { file, start } = place(t);
  const first = await start();
  await ask(first, 'SET k old');
  fs.rmSync(`${file}.lock`);
  const second = await start();
  await ask(second, 'SET k new');
  const { code } = await first.end('SIGTERM');
  await second.end('SIGKILL');
  assert.deepEqual(await ask(await start(), 'GET k'), ['$-1']);
  assert.equal(code, 1);
});

test('a node that gets SIGTERM while it starts keeps its entries', async (t) => {
  const { folder, file, start } = place(t);
  await saveOne(start);
  // With many threads, the start takes a while after the node has removed its state file.
  const words = ['--listen', '127.0.0.1:0', '--state-file', file, '--threads', '16'];
  const child = spawn(program, words, { stdio: 'ignore' });
  t.after(() => child.kill('SIGKILL'));
  const watcher = fs.watch(folder, (_event, name) => {
    if (name !== 'state') return;
    watcher.close();
    child.kill('SIGTERM');
  });
  t.after(() => watcher.close());
  assert.deepEqual(await once(child, 'exit'), [0, null]);
  assert.deepEqual(await ask(await start(), 'GET k'), ['old']);
});
