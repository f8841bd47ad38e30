/** The set-up of the parts that compare `getOrSet` on one Redis with BentoCache. */
import { installPeers } from '../../../tests/lib/bentocache/install.mjs';
import { redisVersion, Server } from './servers.mjs';

/** Starts Redis and calls `measure`. Resolves with its report, with the versions added. */
export async function onRedis(options, measure) {
  const { project, versions, msgpackr } = await installPeers();
  const folders = { Tidecache: options.folder, before: options.before };
  const redis = await Server.start('redis-server');
  try {
    const where = { project, folders, port: redis.respPort, ms: options.quick ? 400 : 800 };
    const report = await measure(where, msgpackr);
    const all = { ...versions, ...report.versions, 'redis-server': await redisVersion() };
    return { ...report, versions: all };
  } finally {
    await redis.stop();
  }
}
