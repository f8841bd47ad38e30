/**
 * Tests the code of docs/caching/paid-calls.md, with the real SDKs and a mock of their server.
 * Where the guide warns of a mistake, a test makes that mistake in the guide's text and shows the
 * harm.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';

import { unrunExamples } from '../../lib/manual/manual.mjs';
import { inRoot, run, unpack, write } from '../../lib/projects/project.mjs';
import { deferred } from '../../lib/tools.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { CHUNKS, ModelServer, vectorOf } from '../lib/model-server.mjs';

const blocks = await unrunExamples('caching/paid-calls.md');
const GUIDE = blocks.map(({ code }) => code).join('\n');
const ANSWER = CHUNKS.join('');
/** The set-up installs the SDKs here. */
const project = inRoot('target/database');
const folders = mkdtempSync(path.join(project, 'paid-'));
await unpack(path.join(folders, 'node_modules/tidecache'));
after(() => {
  process.chdir(project);
  rmSync(folders, { recursive: true, force: true });
});

// All tests share one server, because the AI SDK reads its base URL when it is imported.
const server = await ModelServer.start();
after(() => server.close());
Object.assign(process.env, {
  OPENAI_BASE_URL: `${server.url}/v1`,
  OPENAI_API_KEY: 'none',
  TOKEN_URL: `${server.url}/token`,
});
const realFetch = fetch;
globalThis.fetch = (url, init) => {
  // Before an upload, OpenAI's SDK tries `fetch` on an empty data URL.
  assert.ok(
    url === 'data:,' || new URL(url).origin === server.url,
    'an SDK has ignored its base URL',
  );
  return realFetch(url, init);
};

/** Resolves with the guide's exports and its `folder`, after `changes` of its text. */
async function start(t, ...changes) {
  server.reset();
  let code = GUIDE;
  const patience = ["timeout: '10s',", `timeout: ${LONG_TIMEOUT_MS},`];
  for (const [before, instead] of [patience, ...changes]) {
    assert.ok(code.includes(before), `the guide lacks ${before}`);
    code = code.replace(before, instead);
  }
  code = code.replace("timeout: '30s'", `timeout: ${LONG_TIMEOUT_MS}`);
  const folder = mkdtempSync(`${folders}/`);
  await write(folder, { 'guide.mjs': `${code}\nexport { cache, t as trpc, tokens, z };\n` });
  process.chdir(folder);
  const guide = await import(pathToFileURL(path.join(folder, 'guide.mjs')).href);
  t.after(() => guide.cache.close());
  return { ...guide, folder };
}

/** Whether a file of the cache contains a text. */
function isOnDisk(folder, text) {
  const files = path.join(folder, '.cache');
  return readdirSync(files).some((name) => readFileSync(path.join(files, name)).includes(text));
}

test('a completion is paid for once across runs, and its prompt is not stored', async (t) => {
  const { complete, generate, folder } = await start(t);
  const prompt = 'a private question '.repeat(500);
  assert.deepEqual(await Promise.all([complete(prompt), complete(prompt)]), [ANSWER, ANSWER]);
  assert.deepEqual(await generate(prompt), { text: ANSWER, tokens: 7 });
  const next = `import { complete, generate } from './guide.mjs';
    console.log(await complete(process.argv[1]), (await generate(process.argv[1])).text);`;
  const words = ['--input-type=module', '-e', next, prompt];
  const printed = await run(process.execPath, words, { cwd: folder });
  assert.equal(printed.trim(), `${ANSWER} ${ANSWER}`);
  assert.equal(server.prompts.length, 2);
  assert.deepEqual([isOnDisk(folder, ANSWER), isOnDisk(folder, 'private')], [true, false]);
});

test('a completion that fails or is cut off is not stored', async (t) => {
  const { complete, generate } = await start(t);
  for (const ask of [complete, complete, generate, generate]) {
    await assert.rejects(ask('refused'), /no credit/);
    await ask('cut off');
  }
  assert.equal(server.prompts.length, 8);
});

test('an empty answer is not stored', async (t) => {
  const { complete, generate, streamAnswer, transcribe } = await start(t);
  for (let round = 0; round < 2; round++) {
    for (const ask of [complete, generate, streamAnswer]) await ask('empty', () => undefined);
    await transcribe(new File([], 'silence.mp3'));
  }
  assert.equal(server.prompts.length, 8);
});

test("another provider does not get the first one's answers", async (t) => {
  const first = await start(t);
  const sameFile = [
    "'.cache/calls.db'",
    JSON.stringify(path.join(first.folder, '.cache/calls.db')),
  ];
  await first.cache.connect();
  const second = await start(t, sameFile, ['openai.baseURL', "openai.baseURL + '/'"]);
  for (const guide of [first, second, first, second]) {
    await guide.complete('why');
    await guide.generate('why');
    await guide.streamAnswer('why', () => undefined);
    await guide.extract('why', guide.z.object({}));
    await guide.transcribe(new File(['why'], 'a.mp3'));
    await guide.embed(['why']);
  }
  assert.deepEqual([server.prompts.length, server.inputs.length], [10, 2]);
});

test('schemas with other fields, or another order of them, get their own answers', async (t) => {
  const { extract, z } = await start(t);
  const [a, b] = [z.number().optional(), z.number().optional()];
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await extract('why', z.object({ a })), { a: 0 });
    assert.deepEqual(await extract('why', z.object({ a, b })), { a: 0, b: 1 });
    assert.deepEqual(await extract('why', z.object({ b, a })), { a: 1, b: 0 });
    await extract('cut off', z.object({ a }));
  }
  assert.equal(server.prompts.length, 5);
});

test('each upload gets its own transcript, and one above 1 MiB is stored', async (t) => {
  const { transcribe } = await start(t);
  const long = 'tide '.repeat(300_000);
  for (const words of ['one', 'two', long, 'one', 'two', long]) {
    assert.equal(await transcribe(new File([words], 'upload.mp3')), words);
  }
  assert.equal(server.prompts.length, 3);
});

test('a transcript that arrives after the timeout is paid for only once', async (t) => {
  const { transcribe } = await start(t, ["timeout: '30s'", 'timeout: file.waitMs']);
  const upload = (waitMs) => Object.assign(new File(['late'], 'upload.mp3'), { waitMs });
  const answer = deferred();
  server.hold = () => answer.promise;
  await assert.rejects(transcribe(upload(100)), { code: 'ERR_CACHE_LOAD_TIMEOUT' });
  answer.resolve();
  assert.equal(await transcribe(upload(LONG_TIMEOUT_MS)), 'late');
  assert.equal(server.prompts.length, 1);
});

test("the AI SDK's result class cannot be stored", async (t) => {
  const mistake = ['{ text: result.text, tokens: result.usage.totalTokens }', 'result'];
  const { generate } = await start(t, mistake);
  await assert.rejects(generate('why'), { code: 'ERR_CACHE_SERIALIZATION' });
});

/** Starts a streamed answer. `chunks` is what its user has got, and `leave` closes the tab. */
function ask(guide, prompt, source) {
  const chunks = [];
  const controller = new AbortController();
  const send = (chunk) => chunks.push(chunk);
  const done = guide.streamAnswer(prompt, send, controller.signal, guide[source]);
  return { chunks, done, leave: () => controller.abort() };
}

/** Resolves with a user who has got the first chunk of a stream that waits for `resume`. */
async function askHeld(guide, source) {
  const rest = deferred();
  let closed;
  server.hold = (response) => {
    closed = once(response, 'close');
    return rest.promise;
  };
  const user = ask(guide, 'why', source);
  await until('the first chunk has arrived', () => user.chunks.length === 1);
  return { ...user, closed, resume: rest.resolve };
}

for (const [sdk, source] of [['openai'], ['the AI SDK', 'aiSdkChunks']]) {
  test(`${sdk}: the first user gets a live stream, and later ones its chunks`, async (t) => {
    const guide = await start(t);
    const first = await askHeld(guide, source);
    const second = ask(guide, 'why', source);
    first.resume();
    await Promise.all([first.done, second.done]);
    const third = ask(guide, 'why', source);
    await third.done;
    assert.deepEqual([first.chunks, second.chunks, third.chunks], [CHUNKS, CHUNKS, CHUNKS]);
    assert.equal(server.prompts.length, 1);
  });

  test(`${sdk}: a user who leaves does not cut the answer of another short`, async (t) => {
    const guide = await start(t);
    const first = await askHeld(guide, source);
    const second = ask(guide, 'why', source);
    await until('the second has joined', () => guide.cache.getStats().coalesced === 1);
    first.leave();
    await assert.rejects(first.done, { name: 'AbortError' });
    first.resume();
    await second.done;
    assert.deepEqual([first.chunks, second.chunks], [[CHUNKS[0]], CHUNKS]);
    assert.equal(server.prompts.length, 1);
  });

  test(`${sdk}: when the last user leaves, the call ends and nothing is stored`, async (t) => {
    const guide = await start(t);
    const first = await askHeld(guide, source);
    first.leave();
    await assert.rejects(first.done, { name: 'AbortError' });
    await first.closed;
    first.resume();
    const second = ask(guide, 'why', source);
    await second.done;
    assert.deepEqual([second.chunks, server.prompts.length], [CHUNKS, 2]);
  });

  test(`${sdk}: a stream that ends early rejects, and is not stored`, async (t) => {
    const guide = await start(t);
    t.mock.method(console, 'error', () => undefined);
    for (const prompt of ['broken', 'broken', 'cut off', 'cut off', 'refused', 'refused']) {
      await assert.rejects(ask(guide, prompt, source).done);
    }
    assert.equal(server.prompts.length, 6);
  });
}

test('a send that throws fails only its own user, and the answer is stored', async (t) => {
  const guide = await start(t);
  const sendToClosedStream = () => {
    throw new Error('the stream is closed');
  };
  const failing = guide.streamAnswer('why', sendToClosedStream);
  const second = ask(guide, 'why');
  await Promise.all([assert.rejects(failing, /the stream is closed/), second.done]);
  const third = ask(guide, 'why');
  await third.done;
  assert.deepEqual([second.chunks, third.chunks, server.prompts.length], [CHUNKS, CHUNKS, 1]);
});

test("with the request's signal and no check, half an answer is cached", async (t) => {
  const guide = await start(
    t,
    ['of chunksOf(prompt, signal)', 'of chunksOf(prompt, requestSignal)'],
    [', { signal: requestSignal }', ''],
    ["if (reason !== 'stop') throw", 'if (false) throw'],
  );
  const first = await askHeld(guide);
  first.leave();
  await first.done;
  const second = ask(guide, 'why');
  await second.done;
  assert.deepEqual(second.chunks, [CHUNKS[0]]);
});

test('only new texts are embedded, and each gets its own vector', async (t) => {
  const { embed } = await start(t);
  for (const texts of [['a', 'bb', 'a'], ['ccc', 'bb', 'dddd'], ['a'], []]) {
    assert.deepEqual(await embed(texts), texts.map(vectorOf));
  }
  const inputs = server.inputs.map((input) => input.toSorted().join());
  assert.deepEqual(inputs, ['a,bb', 'ccc,dddd']);
});

test('a Float32Array is stored in less than half the bytes of a number[]', async (t) => {
  const { cache, folder } = await start(t);
  const vector = vectorOf('a');
  await cache.set('array', [...vector]);
  await cache.set('typed', vector);
  using db = new DatabaseSync(path.join(folder, '.cache/calls.db'), { readOnly: true });
  const lengths = db.prepare('SELECT length(value) AS bytes FROM tidecache ORDER BY key').all();
  const [array, typed] = lengths.map(({ bytes }) => bytes);
  assert.ok(typed < array / 2, `${typed} and ${array} bytes`);
});

test('a token is renewed in the background, and never used after its TTL', async (t) => {
  const clock = ['new TTLCache();', 'new TTLCache({ clock: { now: () => globalThis.timeMs } });'];
  globalThis.timeMs = 0;
  const { callApi, tokens } = await start(t, clock);
  async function tokenAt(seconds) {
    globalThis.timeMs = seconds * 1000;
    return (await (await callApi(`${server.url}/api`)).json()).token;
  }
  assert.deepEqual([await tokenAt(0), await tokenAt(719), server.tokens], [1, 1, 1]);
  assert.equal(await tokenAt(721), 1);
  await until('the next token has arrived', () => tokens.sync.peek('api').access_token === '2');
  assert.deepEqual([await tokenAt(722), await tokenAt(721 + 901)], [2, 3]);
});

/** Resolves with the number of new tokens after 50 requests have each got a 401, one by one. */
async function tokensAfterRevocation({ callApi }) {
  await (await callApi(`${server.url}/api`)).text();
  server.firstValid = 2;
  const held = [];
  server.hold = () => new Promise((resolve) => held.push(resolve));
  let ended = deferred();
  const calls = Array.from({ length: 50 }, async () => {
    const response = await callApi(`${server.url}/api`);
    await response.text();
    ended.resolve();
    return response.status;
  });
  await until('all requests have arrived', () => held.length === 50);
  for (const release of held) {
    ended = deferred();
    release();
    await ended.promise;
  }
  assert.deepEqual(await Promise.all(calls), Array(50).fill(200));
  return server.tokens - 1;
}

test('50 requests with a rejected token fetch one new token', async (t) => {
  assert.equal(await tokensAfterRevocation(await start(t)), 1);
});

test('50 requests fetch 50 tokens if each deletes the token without a check', async (t) => {
  const mistake = ["if (tokens.sync.peek('api')?.access_token === token) ", ''];
  assert.equal(await tokensAfterRevocation(await start(t, mistake)), 50);
});

/** Returns a function that makes a caller of procedures whose first run fails. */
function flakyApi({ trpc, cached }) {
  let runs = 0;
  function resolve({ ctx, input }) {
    if (++runs === 1) throw new Error('down');
    return `${ctx.userId} ${input} ${runs}`;
  }
  const procedure = trpc.procedure.input(String).use(cached);
  const router = trpc.router({
    read: procedure.query(resolve),
    write: procedure.mutation(resolve),
  });
  return (userId) => router.createCaller({ userId });
}

test("tRPC: a user's successful queries are cached, and nothing else", async (t) => {
  const as = flakyApi(await start(t));
  await assert.rejects(as('ada').read('x'), /down/);
  assert.equal(await as('ada').read('x'), 'ada x 2');
  assert.equal(await as('ada').read('x'), 'ada x 2');
  assert.equal(await as('ada').read('y'), 'ada y 3');
  assert.equal(await as('alan').read('x'), 'alan x 4');
  assert.equal(await as('ada').write('x'), 'ada x 5');
  assert.equal(await as('ada').write('x'), 'ada x 6');
  await assert.rejects(as(undefined).read('x'), { code: 'UNAUTHORIZED' });
});

test('tRPC: a query that streams fails, instead of being empty for a second caller', async (t) => {
  const { trpc, cached } = await start(t);
  const stream = trpc.procedure.use(cached).query(async function* () {
    yield 'chunk';
  });
  const caller = trpc.router({ stream }).createCaller({ userId: 'ada' });
  await assert.rejects(caller.stream(), /a stream cannot be cached/);
});

test('tRPC: without shouldCache a failure is served again', async (t) => {
  const as = flakyApi(await start(t, [', { shouldCache: (result) => result.ok }', '']));
  await assert.rejects(as('ada').read('x'), /down/);
  await assert.rejects(as('ada').read('x'), /down/);
});
