/** Runs the manual's examples that need servers, against real local servers. */
import assert from 'node:assert/strict';
import path from 'node:path';
import process from 'node:process';
import { after, test } from 'node:test';

import { build } from 'esbuild';

import { exampleModules, textOf, unrunExamples } from '../../lib/manual/manual.mjs';
import { reservePorts } from '../../lib/ports.mjs';
import { makeProject, run, write } from '../../lib/projects/project.mjs';
import { of, startGateway } from '../../lib/servers/gateway.mjs';
import { manifestOf, startMiniflare, textBindings } from '../../lib/servers/miniflare.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

const TOKEN = 'r1ght-s3cret';

const project = await makeProject('manual-engines');
const redises = await Promise.all([1, 2, 3].map(() => RedisServers.start(PROGRAMS.redis)));
const urls = redises.map(({ ports }) => of('redis', ports));
const gateway = await startGateway(urls[0], { env: { TIDECACHE_TOKENS: TOKEN } });
after(async () => {
  await gateway.end();
  await Promise.all(redises.map((servers) => servers.stop()));
});

/** Returns `code` with `from`, which it must contain, replaced. */
function replaced(code, from, to) {
  assert.ok(code.includes(from), `the example has no ${from}`);
  return code.replaceAll(from, to);
}

/** Returns `code` with a timeout that a busy machine does not reach. */
const patient = (code) =>
  replaced(code, 'new DistributedCache({', `new DistributedCache({ timeout: ${LONG_TIMEOUT_MS},`);

/** Runs a module to its end; resolves with what it has printed. */
async function runModule(name, code, env) {
  await write(project, { [`${name}.mjs`]: code });
  return run(process.execPath, [`${name}.mjs`], { cwd: project, env });
}

test('the example with Redis servers as nodes gives what it says', async () => {
  const [nodes] = await exampleModules('nodes/redis-servers.md');
  const client = `redisNode({ client, maxTimeout: ${LONG_TIMEOUT_MS} })`;
  const code = replaced(patient(nodes.code), 'redisNode({ client })', client);
  await runModule('redis-nodes', code, { REDIS_URLS: urls.join(',') });
});

test('the first read of the Redis guide is stored, with node-redis and with ioredis', async () => {
  const place = 'distributed/redis.md#Connect';
  const [[connect], [, read]] = [await unrunExamples(place), await exampleModules(place)];
  const [, ioredis] = /With ioredis, the client is `(.+?)`/.exec(await textOf(place));
  const [nodeRedis] = /createClient\(.*\)/.exec(connect.code);
  const starts = [
    connect.code,
    `import Redis from 'ioredis';\n${replaced(connect.code, nodeRedis, ioredis)}`,
  ];
  for (const start of starts) {
    const code = `${patient(start)}${read.code}
      process.stdout.write('was stored: ' + (await users.delete('ada')), () => process.exit());`;
    assert.match(await runModule('first-read', code, { REDIS_URL: urls[0] }), /stored: true$/m);
  }
});

test('the codec with gzip stores a value in fewer bytes, and keeps its types', async () => {
  const [connect] = await unrunExamples('distributed/redis.md#Connect');
  const [recipe] = await unrunExamples('distributed/codecs.md#Compress values');
  const code = `import assert from 'node:assert/strict';
    ${connect.code.match(/^(import|const client) .*\n/gm).join('')}${patient(recipe.code)}
    const value = { text: 'tide'.repeat(10_000), at: new Date(5), sizes: new Map([[1, 2n]]) };
    await cache.set('page', value);
    assert.deepEqual(await cache.get('page'), value);
    const bytes = await (await client.connect()).strLen('shop-gzip:page');
    process.stdout.write('bytes: ' + bytes, () => process.exit());`;
  assert.match(await runModule('gzip', code, { REDIS_URL: urls[0] }), /bytes: \d{2,3}$/m);
});

test('a module with the recipe for hot reloading connects once, however often it runs', async (t) => {
  const servers = await RedisServers.start(PROGRAMS.redis);
  t.after(() => servers.stop());
  const [first] = await unrunExamples('distributed/redis.md#Connect');
  const [recipe] = await unrunExamples('distributed/redis.md#Hot reloading');
  const imports = first.code.match(/^import .*\n/gm).join('');
  await write(project, { 'reloaded.mjs': imports + patient(recipe.code) });
  const code = `${imports}
    for (const edit of [1, 2, 3]) await (await import('./reloaded.mjs?' + edit)).cache.connect();
    const observer = await createClient({ url: process.env.REDIS_URL }).connect();
    const others = (await observer.clientList()).length - 1;
    process.stdout.write('connections: ' + others, () => process.exit());`;
  const printed = await runModule('reloads', code, { REDIS_URL: of('redis', servers.ports) });
  assert.match(printed, /connections: 1$/m);
});

test('the examples on NATS give what they say', async (t) => {
  const servers = await NatsServers.start();
  t.after(() => servers.stop());
  const [{ code }] = await exampleModules('distributed/nats.md');
  const [, bounded] = await unrunExamples('distributed/nats.md');
  await runModule('nats', patient(code), { NATS_URL: servers.urls[0] });
  const other = replaced(patient(code), /^const engine.*\n/m.exec(code)[0], bounded.code);
  await runModule('nats-bounded', other, { NATS_URL: servers.urls[0] });
});

test('the example with a gateway gives what it says', async () => {
  const [{ code }] = await exampleModules('nodes/gateway.md#Connect through a gateway');
  await runModule('gateway', patient(code), { GATEWAY_URL: gateway.ws, GATEWAY_TOKEN: TOKEN });
});

test("the production guide's application loads a user through three of its nodes", async () => {
  const [node] = await unrunExamples('nodes/javascript-nodes.md#Run a node as a server');
  const [app] = await unrunExamples('nodes/production.md#5. Connect to the cluster');
  const [a, b, c] = await reservePorts(3);
  const patientNode = replaced(node.code, '{ tokens', `{ maxTimeout: ${LONG_TIMEOUT_MS}, tokens`);
  for (const port of [a, b, c]) {
    await write(project, { [`node-${port}.mjs`]: replaced(patientNode, '7070', port) });
  }
  const local = `ws://127.0.0.1:\${${JSON.stringify({ a, b, c })}[id]}`;
  const code = [
    ...[a, b, c].map((port) => `import './node-${port}.mjs';`),
    replaced(patient(app.code), 'wss://${id}.cache.internal:7070', local),
    // Otherwise the listening nodes would keep the process alive.
    `process.stdout.write('', () => process.exit());`,
  ].join('\n');
  const env = { ADDRESS: '127.0.0.1', CACHE_TOKEN: TOKEN };
  assert.match(await runModule('production', code, env), /name: 'Ada'/);
});

/** Runs a worker in workerd; resolves with its answer to a request for `/tides`. */
async function askWorker(name, code) {
  await write(project, { [`${name}.js`]: code });
  const scriptPath = path.join(project, name, 'worker.js');
  await build({
    bundle: true,
    conditions: ['workerd', 'worker', 'browser'],
    entryPoints: [path.join(project, `${name}.js`)],
    external: ['cloudflare:*'],
    format: 'esm',
    loader: { '.wasm': 'copy' },
    logLevel: 'silent',
    outfile: scriptPath,
    platform: 'neutral',
  });
  const miniflare = startMiniflare({
    env: textBindings({ GATEWAY_URL: gateway.ws, GATEWAY_TOKEN: TOKEN }),
    manifest: manifestOf(scriptPath),
  });
  try {
    return await (await miniflare.dispatchFetch('http://localhost/tides')).text();
  } finally {
    await miniflare.dispose();
  }
}

test("the edge guide's workers answer in workerd", async () => {
  const [local, shared] = await unrunExamples('distributed/edge-and-serverless.md');
  const code = replaced(local.code, "timeout: '10s'", `timeout: ${LONG_TIMEOUT_MS}`);
  assert.equal(await askWorker('edge-local', code), '<h1>6</h1>');
  assert.equal(await askWorker('edge-shared', patient(shared.code)), '["ebb","flood"]');
});
