/** The errors that a client reports for a node that has rejected it. */
import assert from 'node:assert/strict';

import { load as loadPackage } from '../../../lib/package.mjs';
import { virtualTest as test } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';

const { DistributedCache } = await loadPackage('tidecache/cluster');

const WORDS = 'NOPROTO this node speaks version 2, the client 1; upgrade the client';

test('a node that has refused a client, and is down now, is said to be down', async () => {
  let isUp = true;
  let attempts = 0;
  /**
   * A fake WebSocket that rejects the handshake while the node is up, and later fails to connect.
   */
  class Socket {
    bufferedAmount = 0;
    constructor() {
      attempts++;
      const answers = isUp;
      setTimeout(() => (answers ? this.onopen?.() : this.onerror?.({})));
    }
    send() {
      const data = new TextEncoder().encode(`-${WORDS}\r\n`).buffer;
      setTimeout(() => this.onmessage?.({ data }));
    }
    close() {}
  }
  const nodes = [{ id: 'a', address: 'ws://127.0.0.1:1' }];
  const cache = new DistributedCache({ nodes, WebSocket: Socket, timeout: '100ms' });
  const fail = () => cache.get('k').then(assert.fail, ({ message }) => message);
  assert.ok((await fail()).includes(`a has refused this client: ${WORDS}`));
  isUp = false;
  const before = attempts;
  await until('it has tried twice more', () => attempts > before + 1);
  assert.match(await fail(), /a (cannot be reached|did not answer in time)/);
  await cache.close();
});
