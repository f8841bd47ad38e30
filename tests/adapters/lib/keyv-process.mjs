/** Another service on the same Redis: writes the given keys with its Keyv, then clears it. */
import { createRequire } from 'node:module';

const { project, port, prefix, timeout, version, options, keys } = JSON.parse(process.argv[2]);
const require = createRequire(`${project}/`);
const { DistributedCache } = require('tidecache/cluster');
const { keyvStore } = require('tidecache/keyv');
const { redisEngine } = require('tidecache/redis');
const { Keyv } = require(version);
const Redis = require('ioredis');

const client = new Redis(port, '127.0.0.1');
const cache = new DistributedCache({ engine: redisEngine({ client, prefix }), timeout });
const keyv = new Keyv({ store: keyvStore(cache), ...options });
for (const key of keys) await keyv.set(key, 1);
await keyv.clear();
await cache.close();
client.disconnect();
