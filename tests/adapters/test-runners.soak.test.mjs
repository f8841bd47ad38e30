/**
 * The cache works in the test environments of Jest and vitest, which hide or replace many of the
 * runtime's features.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import test from 'node:test';

import { run, write } from '../lib/projects/project.mjs';
import { longer } from '../lib/random.mjs';
import { LONG_TIMEOUT_MS } from '../lib/wait.mjs';
import { project } from './lib/apps.mjs';

/** Both runners give a test five seconds by default, and ours import the package in that time. */
const PATIENT = `--testTimeout=${LONG_TIMEOUT_MS}`;

/**
 * The tests for each environment. Must be self-contained, because its source is copied into files.
 */
function contract({ load, test, expect }) {
  const plain = { text: 'a\u00e4\u6f22\ud83d\ude00', list: [1, { b: null }], at: new Date(5) };

  test('a cache keeps values, and copies of them', async () => {
    const { TTLCache } = await load('tidecache');
    const cache = new TTLCache({ clone: true });
    await cache.set('a', plain);
    const found = await cache.get('a');
    expect(found).toEqual(plain);
    expect(found.list).not.toBe(plain.list);
  });

  test('LRUCache keeps values', async () => {
    const { LRUCache } = await load('tidecache/lru');
    const cache = new LRUCache({ max: 1, ttl: 3_600_000 });
    cache.set('a', 1).set('b', 2);
    expect([...cache]).toEqual([['b', 2]]);
  });

  test('bytes mode keeps text and bytes', async () => {
    const { TTLCache } = await load('tidecache');
    const { bytes } = await load('tidecache/bytes');
    const cache = new TTLCache({ storage: bytes() });
    const long = plain.text.repeat(50);
    await cache.setMany({ short: 'a', long, bytes: new Uint8Array([1, 2]) });
    expect(await cache.get('short')).toBe('a');
    expect(await cache.get('long')).toBe(long);
    expect([...(await cache.get('bytes'))]).toEqual([1, 2]);
  });

  test('load restores the dump of another cache', async () => {
    const { TTLCache } = await load('tidecache');
    const { dump, load: loadDump } = await load('tidecache/persist');
    const [one, other] = [new TTLCache(), new TTLCache()];
    await one.setMany({
      plain,
      text: plain.text,
      bytes: Buffer.from('ab'),
      map: new Map([[1, 2]]),
    });
    expect(await loadDump(other, await dump(one))).toBe(4);
    expect(await other.get('plain')).toEqual(plain);
    expect(await other.get('text')).toBe(plain.text);
    expect(String(await other.get('bytes'))).toBe('ab');
    expect((await other.get('map')).get(1)).toBe(2);
  });

  test('calls with equal arguments of another realm share a result', async () => {
    const { TTLCache, withCache } = await load('tidecache');
    let runs = 0;
    const wrapped = withCache(new TTLCache(), () => ++runs);
    const { runInNewContext } = process.getBuiltinModule('node:vm');
    for (const code of ['({ a: [1] })', 'new Date(5)', 'new Map([[1, 2]])', 'new Set([1])']) {
      expect(await wrapped(runInNewContext(code))).toBe(await wrapped((0, eval)(code)));
    }
    expect(runs).toBe(4);
  });

  test('a channel that cannot be opened leaves the cache alone', async () => {
    const { TTLCache } = await load('tidecache');
    const { broadcast } = await load('tidecache/channel');
    const cache = new TTLCache({ channel: broadcast('a') });
    cache.on('error', () => undefined);
    await cache.set('a', 1);
    expect(await cache.get('a')).toBe(1);
    await cache.close();
  });

  test('CachePolicy reports whether a response is storable', async () => {
    const { CachePolicy } = await load('tidecache/http');
    const request = { url: 'http://a.test/', method: 'GET', headers: {} };
    const response = { status: 200, headers: { 'cache-control': 'max-age=60' } };
    expect(new CachePolicy(request, response).storable()).toBe(true);
  });

  test('a client of the cluster is made and closed', async () => {
    const { CacheNode, DistributedCache } = await load('tidecache/cluster');
    const node = new CacheNode({ id: 'a' });
    const cache = new DistributedCache({ nodes: ['http://127.0.0.1:1'] });
    await cache.close();
    await node[Symbol.asyncDispose]();
  });

  test('a cached fetch passes calls through if there is no global Request', async () => {
    const { createCache } = await load('tidecache/http');
    const { Request } = globalThis;
    delete globalThis.Request;
    try {
      const answer = { ok: true };
      const cached = createCache().fetch(async (url) => ({ answer, url }));
      expect(await cached('http://a.test/')).toEqual({ answer, url: 'http://a.test/' });
    } finally {
      if (Request !== undefined) globalThis.Request = Request;
    }
  });
}

const jest = (environment) => ({
  [`${environment}/package.json`]: '{"type":"commonjs"}',
  [`${environment}/jest.config.js`]: `module.exports = { testEnvironment: '${environment}', transform: {} };\n`,
  [`${environment}/a.test.js`]: `(${contract})({ load: async (name) => require(name), test, expect });\n`,
});

for (const environment of ['node', 'jsdom']) {
  test(`Jest, environment ${environment}`, async () => {
    const cwd = path.join(project, 'jest', environment);
    await write(path.join(project, 'jest'), jest(environment));
    const program = path.join(project, 'node_modules/jest/bin/jest.js');
    await run(process.execPath, [program, '--rootDir', '.', PATIENT], { cwd });
  });
}

test('Jest finds no open handle in a test that uses a cache', async () => {
  const cwd = path.join(project, 'jest/handles');
  await write(cwd, {
    'package.json': '{"type":"commonjs","jest":{"transform":{}}}',
    'a.test.js': `const cache = new (require('tidecache').TTLCache)();
      test('loads', async () => expect(await cache.getOrSet('a', () => 1)).toBe(1));`,
  });
  const program = path.join(project, 'node_modules/jest/bin/jest.js');
  const words = ['--rootDir', '.', '--detectOpenHandles', '--json', '--outputFile', 'result.json'];
  await run(process.execPath, [program, ...words, PATIENT], { cwd });
  const result = JSON.parse(await readFile(path.join(cwd, 'result.json'), 'utf8'));
  assert.deepEqual([result.numPassedTests, result.openHandles], [1, []]);
});

const vitest = `import { expect, test } from 'vitest';
(${contract})({ load: (name) => import(name), test, expect });
`;

for (const environment of longer(['jsdom'], ['node', 'jsdom', 'happy-dom'])) {
  for (const pool of environment === 'jsdom' ? ['forks', 'vmThreads'] : ['forks']) {
    test(`vitest, environment ${environment}, pool ${pool}`, async () => {
      const cwd = path.join(project, 'vitest');
      await write(cwd, { 'a.test.mjs': vitest });
      const program = path.join(project, 'node_modules/vitest/vitest.mjs');
      const words = ['run', '--root', '.', '--environment', environment, '--pool', pool];
      await run(process.execPath, [program, ...words, PATIENT], { cwd });
    });
  }
}
