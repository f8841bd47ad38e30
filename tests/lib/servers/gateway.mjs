/** Starts `tidecache-node` as a gateway in front of real servers. */
import { reservePorts } from '../ports.mjs';
import { LONG_TIMEOUT_MS } from '../wait.mjs';
import { Native } from './native.mjs';

/** The environment of a gateway whose calls do not time out. A flag overrides it. */
export const PATIENCE = { TIDECACHE_MAX_TIMEOUT: `${LONG_TIMEOUT_MS}ms` };

/** Starts `tidecache-node` in front of an engine. */
export async function startGateway(engine, { prefix = 'tidecache:', flags = [], env = {} } = {}) {
  const [port] = await reservePorts(1);
  return Native.start({
    web: `127.0.0.1:${port}`,
    flags: [...(prefix === '' ? [] : ['--prefix', prefix]), ...flags],
    env: { TIDECACHE_ENGINE: engine, ...PATIENCE, ...env },
  });
}

/** Returns the engine URL of a gateway for servers on these local ports. */
export const of = (scheme, ports) =>
  `${scheme}://${ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
