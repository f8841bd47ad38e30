/** The warning for a `keyPrefix` of node-redis that the cache ignores. No client connects. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { createClient, createCluster, createSentinel } from 'redis';

import { loadFresh } from '../../lib/package.mjs';

const socket = { host: '127.0.0.1', port: 1 };

const USES = {
  'redisEngine on a Cluster': async (keyPrefix) => {
    const { redisEngine } = await loadFresh('redis.js');
    return () => redisEngine({ client: createCluster({ rootNodes: [{ socket }], keyPrefix }) });
  },
  'redisEngine on Sentinel': async (keyPrefix) => {
    const { redisEngine } = await loadFresh('redis.js');
    const options = { name: 'main', sentinelRootNodes: [socket], keyPrefix };
    return () => redisEngine({ client: createSentinel(options) });
  },
  redisNode: async (keyPrefix) => {
    const { redisNode } = await loadFresh('redis-node.js');
    return () => redisNode({ client: createClient({ socket, keyPrefix }) });
  },
};

for (const [name, prepare] of Object.entries(USES)) {
  test(`${name} warns once of a keyPrefix, and not without one`, async (t) => {
    const warn = t.mock.method(console, 'warn', () => {});
    for (const keyPrefix of [undefined, '', 'staging:', Buffer.from('staging:')]) {
      warn.mock.resetCalls();
      const use = await prepare(keyPrefix);
      use();
      use();
      const lines = warn.mock.calls.map((call) => call.arguments[0]);
      assert.equal(lines.length, keyPrefix ? 1 : 0);
      for (const line of lines) assert.match(line, /keyPrefix .* is ignored.* option prefix/);
    }
  });
}
