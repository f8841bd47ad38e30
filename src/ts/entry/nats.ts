/** The entry `tidecache/nats`. It needs the package `@nats-io/nats-core`. */

export { natsEngine } from '../cluster/engines/nats/engine.js';
export type {
  NatsBucketOptions,
  NatsConnectionOptions,
  NatsOptions,
  NatsServerOptions,
} from '../cluster/engines/nats/engine.js';
export type {
  NatsConnection,
  NatsHeaders,
  NatsMessage,
  NatsRequestOptions,
} from '../cluster/engines/nats/client.js';
export type { Engine } from '../cluster/client/backend.js';
