/** How long `natsEngine` keeps trying: writes that meet conflicts, and requests after `close`. */
import assert from 'node:assert/strict';

import { loadSource } from '../../lib/source.mjs';
import { virtualTest } from '../../lib/time/virtual-time.mjs';

const BUILD = { platform: 'node', banner: { js: 'const require = process.getBuiltinModule;' } };
const { remove, replace, putIfAbsent } = await loadSource(
  'cluster/engines/nats/store.ts',
  ['remove', 'replace', 'putIfAbsent'],
  BUILD,
);

const WRITES = {
  delete: (session, signal) => remove(session, 'k', signal),
  touch: (session, signal) => replace(session, 'k', signal, () => [Uint8Array.of(1), []]),
  ifAbsent: (session, signal) => putIfAbsent(session, 'k', Uint8Array.of(1), [], signal),
};

for (const [name, write] of Object.entries(WRITES)) {
  virtualTest(`${name} pauses between conflicts, until its deadline`, async () => {
    let tries = 0;
    const session = {
      last: async () => ({ isEntry: true, sequence: 1 }),
      remainingMs: () => 0,
      async publish(_subject, _payload, _headers, signal) {
        signal.throwIfAborted();
        assert.ok(++tries < 200, 'it floods the server');
      },
    };
    await assert.rejects(write(session, AbortSignal.timeout(1000)), { name: 'TimeoutError' });
  });
}

const { NatsLink } = await loadSource('cluster/engines/nats/link.ts', [], BUILD);

virtualTest('a request after close times out in 2 s, so the process can exit', async () => {
  const request = async (_subject, _payload, options) => ({ json: () => options });
  const link = new NatsLink({ isClosed: () => false, request });
  link.end();
  assert.deepEqual(await link.ask('subject', {}, new AbortController().signal), { timeout: 2000 });
});
