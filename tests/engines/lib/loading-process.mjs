/**
 * A process that makes one `getOrSet` on Redis or SQLite, which needs a Node with `node:sqlite`.
 * It prints `loading` if its loader runs, and then the value, which is the name of a process.
 */
import { DistributedCache } from '../../../pkg/cluster-lite.js';
import { LONG_TIMEOUT_MS, letTimePass } from '../../lib/wait.mjs';

const { port, path, name, maxLoadTime, loadMs } = JSON.parse(process.argv[2]);

async function makeEngine() {
  if (path !== undefined) {
    const { sqliteEngine } = await import('../../../pkg/sqlite.js');
    return sqliteEngine({ path });
  }
  const { redisEngine } = await import('../../../pkg/redis.js');
  const { default: IoRedis } = await import('ioredis');
  return redisEngine({ client: new IoRedis({ host: '127.0.0.1', port }) });
}

const engine = await makeEngine();
const cache = new DistributedCache({ engine, maxLoadTime, timeout: LONG_TIMEOUT_MS });
async function loader() {
  console.log('loading');
  await letTimePass(loadMs);
  return name;
}
console.log(await cache.getOrSet('k', loader));
process.exit();
