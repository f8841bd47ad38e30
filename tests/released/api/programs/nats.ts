/**
 * `tidecache/nats`: the parts of the JetStream engine that need no server, and its handling of a
 * server that is too old. Other tests use real servers.
 */
import assert from 'node:assert/strict';

import { DistributedCache } from 'tidecache/cluster';
import { natsEngine } from 'tidecache/nats';
import type {
  Engine,
  NatsBucketOptions,
  NatsConnection,
  NatsConnectionOptions,
  NatsHeaders,
  NatsMessage,
  NatsOptions,
  NatsRequestOptions,
  NatsServerOptions,
} from 'tidecache/nats';

const bucket: NatsBucketOptions = {
  bucket: 'pages',
  replicas: 3,
  storage: 'file',
  maxBytes: 2 ** 20,
};
const byServer: NatsServerOptions = {
  ...bucket,
  servers: ['wss://a.example.com', 'wss://b.example.com'],
  WebSocket: class {},
  token: 'secret',
  client: { ignoreClusterUpdates: true },
};
const engine: Engine = natsEngine(byServer);
assert.equal(engine.name, 'nats');
assert.equal(engine.capabilities['compareAndSet'], true);
const { token: _, ...unsigned } = byServer;
const ways: NatsOptions[] = [
  { ...unsigned, user: 'ada', pass: 'secret' },
  { ...unsigned, authenticator: () => ({ auth_token: 'secret' }) },
  { bucket: 'pages', servers: 'wss://a.example.com' },
];
assert.deepEqual(
  ways.map((way) => natsEngine(way).name),
  ['nats', 'nats', 'nats'],
);
const cache = new DistributedCache({ engine });
await cache.close();

// A connection that the application passes in: here a mock of a server that is too old
const headers: NatsHeaders = { code: 0, get: () => '', set: () => undefined };
const message: NatsMessage = {
  subject: 'a',
  reply: undefined,
  headers,
  json: () => ({}),
  respond: () => true,
};
const asked: (NatsRequestOptions | undefined)[] = [];
const connection: NatsConnection = {
  info: {
    version: '2.9.0',
    headers: true,
    jetstream: true,
    max_payload: 2 ** 20,
    server_name: 'a',
  },
  request: async (_subject, _payload, options) => {
    asked.push(options);
    return message;
  },
  publish: () => undefined,
  subscribe: (_subject, { callback }) => ({ unsubscribe: () => callback(null, message) }),
  async *status() {
    yield { type: 'update' };
  },
  isClosed: () => false,
  getServer: () => 'a.example.com:4222',
  close: async () => undefined,
};
const byConnection: NatsConnectionOptions = { bucket: 'pages', connection };
const old = new DistributedCache({ engine: natsEngine(byConnection) });
await assert.rejects(old.connect(), (error: Error) => {
  return /2\.9\.0/.test(`${error.message} ${String(error.cause)}`);
});
await old.close();
assert.deepEqual(
  asked.filter((one) => (one?.timeout ?? 0) < 0 || one?.headers === headers),
  [],
);
assert.throws(() => natsEngine({ bucket: 'a b', connection }), {
  name: 'TypeError',
  code: 'ERR_CACHE_INVALID_ARGUMENT',
});
