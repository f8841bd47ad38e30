/** Creates clients of node-redis, ioredis and iovalkey in the way that applications do. */
import IoRedis from 'ioredis';
import IoValkey from 'iovalkey';
import { createClient, createCluster, createSentinel } from 'redis';

const host = '127.0.0.1';
const retryStrategy = () => 50;
const socket = { reconnectStrategy: () => 50 };

/** Pairs an ioredis client with a function that closes it. Otherwise it would reconnect forever. */
const ofIoredis = (client) => ({ client, end: () => client.disconnect() });
const ofNodeRedis = (client) => ({
  client,
  end: () => {
    if (client.isOpen) client.destroy();
  },
});

/** Maps the addresses that the members of a cluster announce to those at `portOf(port)`. */
const addressMap = (ports, portOf) =>
  Object.fromEntries(ports.map((port) => [`${host}:${port}`, { host, port: portOf(port) }]));
const same = (port) => port;

function twin({ default: Redis, Cluster = Redis.Cluster }) {
  return {
    single: (port, options = {}) => ofIoredis(new Redis({ host, port, retryStrategy, ...options })),
    cluster: (ports, options = {}, portOf = same) =>
      ofIoredis(
        new Cluster(
          ports.map((port) => ({ host, port: portOf(port) })),
          {
            clusterRetryStrategy: retryStrategy,
            retryDelayOnFailover: 100,
            ...(portOf !== same && { natMap: addressMap(ports, portOf) }),
            ...options,
          },
        ),
      ),
    sentinel: (ports, options = {}) =>
      ofIoredis(
        new Redis({
          sentinels: ports.map((port) => ({ host, port })),
          name: 'main',
          retryStrategy,
          sentinelRetryStrategy: retryStrategy,
          ...options,
        }),
      ),
  };
}

let plain;

/**
 * Returns a client of node-redis. `createClient` builds a class of some hundred commands for each
 * new set of options, in a tenth of a second, so clients that differ only in their socket are
 * copies of one. Dozens of those calls in a row would block the event loop until `connectTimeout`
 * has passed for the first client, whose timer then runs before its socket is read.
 */
function nodeRedis(port, { socket: own, ...others }) {
  const all = { ...others, socket: { host, port, ...socket, ...own } };
  return Object.keys(others).length > 0
    ? createClient(all)
    : (plain ??= createClient()).duplicate(all);
}

/** For each library, factories of clients for a single server, a Cluster and Sentinel. */
export const LIBRARIES = {
  'node-redis': {
    single: (port, options = {}) => ofNodeRedis(nodeRedis(port, options)),
    cluster: (ports, _, portOf = same) =>
      ofNodeRedis(
        createCluster({
          rootNodes: ports.map((port) => ({ socket: { host, port: portOf(port) } })),
          ...(portOf !== same && { nodeAddressMap: addressMap(ports, portOf) }),
          defaults: { socket },
        }),
      ),
    sentinel: (ports) =>
      ofNodeRedis(
        createSentinel({
          name: 'main',
          sentinelRootNodes: ports.map((port) => ({ host, port })),
          maxCommandRediscovers: 100,
        }),
      ),
  },
  ioredis: twin({ default: IoRedis }),
  iovalkey: twin({ default: IoValkey }),
};
