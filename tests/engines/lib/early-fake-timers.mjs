/** Installs fake timers, imports the package, and closes a cache that has a pending delete. */
import { Redis } from 'ioredis';

const [timers, port] = process.argv.slice(2);
if (timers === 'sinon') {
  const { default: sinon } = await import('sinon');
  sinon.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] });
} else {
  const { mock } = await import('node:test');
  mock.timers.enable({ apis: ['setTimeout'] });
}
const { DistributedCache } = await import('../../../pkg/cluster.js');
const { redisEngine } = await import('../../../pkg/redis.js');

const client = new Redis({ host: '127.0.0.1', port: Number(port), retryStrategy: null });
const cache = new DistributedCache({
  engine: redisEngine({ client }),
  whenUnavailable: 'load',
  logger: { error: (error) => console.log(error.message) },
});
await cache.delete('k');
await cache.close();
console.log('closed');
