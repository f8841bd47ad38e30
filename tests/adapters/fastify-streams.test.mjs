/** A stream reaches its client as in plain Fastify, although the reply waits for the cache. */
import assert from 'node:assert/strict';
import { PassThrough, Readable, Stream } from 'node:stream';
import test from 'node:test';

import { turn } from '../lib/tools.mjs';
import { load } from './lib/apps.mjs';
import { need } from './lib/route-apps.mjs';

const { TTLCache } = await load('tidecache');
const { createCache } = await load('tidecache/http');
const { responseCache, routeCache } = await load('tidecache/fastify');

const FRESH = 's-maxage=600';
const FAILURE = new Error('no tides');
const counted = (stream) => stream.on('data', () => undefined);

function write(stream) {
  stream.write('high ');
  setImmediate(() => stream.end('tide'));
}

/** Handlers that each stream "high tide" in a different way. `send` returns its stream. */
const WHOLE = {
  'flows already': (send) => write(send(counted(new PassThrough()))),
  'begins to flow after send': (send) => write(counted(send(new PassThrough()))),
  'flows and ends immediately': (send) => send(counted(new PassThrough())).end('high tide'),
  'flows from an iterator': (send) => send(counted(Readable.from(['high ', 'tide']))),
  'is also piped to a log'(send) {
    const stream = send(new PassThrough());
    stream.pipe(new PassThrough());
    write(stream);
  },
  'is of the old kind'(send) {
    const stream = send(new Stream());
    stream.emit('data', 'high tide');
    stream.emit('end');
  },
  'is a flowing Minipass': (send) => write(send(counted(new (need('minipass').Minipass)()))),
  'is of streamx': (send) => send(need('streamx').Readable.from(['high ', 'tide'])),
};

const FAILING = {
  'is destroyed': (send) => send(new PassThrough()).destroy(FAILURE),
  'only emits an error': (send) => send(new PassThrough()).emit('error', FAILURE),
  'ends after an error'(send) {
    const stream = send(new Stream());
    stream.emit('error', FAILURE);
    stream.emit('end');
  },
};

/**
 * Starts an app with `responseCache`, `routeCache` or neither. Resolves with a function that takes
 * the handler's behaviour and sends one request.
 */
async function start(t, version, kind, onSend = []) {
  const app = need(version)({ forceCloseConnections: true });
  const cache = createCache({ shared: true, storage: 'memory' });
  if (kind === 'responseCache') await app.register(responseCache, { cache });
  const preHandler = kind === 'routeCache' ? routeCache(new TTLCache()) : [];
  let handler;
  app.setErrorHandler(({ message }, _, reply) => reply.code(500).send(message));
  app.get('/:page', { preHandler, onSend }, (_, reply) => handler(reply));
  const url = await app.listen({ port: 0, host: '127.0.0.1' });
  t.after(() => app.close());
  return async (page, work, { status = 200, control = FRESH } = {}) => {
    handler = (reply) => {
      const send = (payload) => {
        reply.code(status).header('cache-control', control).send(payload);
        return payload;
      };
      const result = work(send);
      return result instanceof Promise ? result : undefined;
    };
    const response = await fetch(`${url}/${encodeURIComponent(page)}`);
    const body = await response.text();
    await cache.settled();
    return `${response.status} ${body}`;
  };
}

const lowTide = (send) => send('low tide');

for (const version of ['fastify', 'fastify4']) {
  for (const kind of ['no cache', 'responseCache', 'routeCache']) {
    test(`${version} with ${kind} sends all of a stream that does not wait`, async (t) => {
      const visit = await start(t, version, kind);
      const next = kind === 'no cache' ? '200 low tide' : '200 high tide';
      for (const [name, work] of Object.entries(WHOLE)) {
        assert.equal(await visit(name, work), '200 high tide', name);
        assert.equal(await visit(name, lowTide), next, name);
      }
    });

    test(`${version} with ${kind} answers 500 once if a stream fails immediately`, async (t) => {
      const visit = await start(t, version, kind);
      for (const [name, work] of Object.entries(FAILING)) {
        assert.equal(await visit(name, work), '500 no tides', name);
        assert.equal(await visit(name, lowTide), '200 low tide', name);
      }
    });
  }
}

for (const kind of ['responseCache', 'routeCache']) {
  test(`${kind} replaces the stream of a 503 with a stale response`, async (t) => {
    t.mock.method(console, 'error', () => {});
    const visit = await start(t, 'fastify', kind);
    await visit('page', lowTide, { control: 'public, max-age=0, stale-if-error=600' });
    for (const [name, work] of Object.entries({ ...WHOLE, ...FAILING })) {
      assert.equal(await visit('page', work, { status: 503 }), '200 low tide', name);
    }
  });

  test(`${kind} does not start a stream of streamx before a slow hook has ended`, async (t) => {
    const visit = await start(t, 'fastify', kind, async () => void (await turn()));
    assert.equal(await visit('page', WHOLE['is of streamx']), '200 high tide');
  });

  test(`${kind} stores a web stream that is empty, or whose start was read`, async (t) => {
    const visit = await start(t, 'fastify', kind);
    const rest = ReadableStream.from(['high ', 'tide'].map((text) => Buffer.from(text)));
    const reader = rest.getReader();
    await reader.read();
    reader.releaseLock();
    await visit('rest', (send) => send(rest));
    await visit('empty', (send) => send(ReadableStream.from([])));
    assert.equal(await visit('rest', lowTide), '200 tide');
    assert.equal(await visit('empty', lowTide), '200 ');
  });
}

test('responseCache sends all of a 503 that no stale response may replace', async (t) => {
  const visit = await start(t, 'fastify', 'responseCache');
  await visit('page', lowTide, { control: 'public, max-age=0' });
  for (const [name, work] of Object.entries(WHOLE)) {
    assert.equal(await visit('page', work, { status: 503 }), '503 high tide', name);
  }
});

test('responseCache sends the stream of an async handler without return reply', async (t) => {
  const visit = await start(t, 'fastify', 'responseCache');
  for (const [name, work] of Object.entries(WHOLE)) {
    assert.equal(await visit(name, async (send) => void work(send)), '200 high tide', name);
  }
});
