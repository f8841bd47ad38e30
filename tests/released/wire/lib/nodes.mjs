/** Starts current nodes with the settings of a recorded conversation, behind one interface. */
import * as ws from 'ws';

import { Native } from '../../../lib/servers/native.mjs';
import { letTimePass } from '../../../lib/wait.mjs';
import { today } from './packages.mjs';
import { Talker } from './talker.mjs';

const { CacheNode } = await today('cluster');

/** For this long after its start, a node rejects writes with a current timestamp. */
export const COLD_MS = 520;

/** Starts a `CacheNode`. */
export async function startScript({ token, maxEntries }) {
  const tokens = token === undefined ? {} : { tokens: [token] };
  const node = new CacheNode({ ...tokens, ...(maxEntries && { maxEntries }) });
  const { url } = await node.listen({ ws });
  await letTimePass(COLD_MS);
  return { node, url, http: url.replace('ws:', 'http:'), end: () => node[Symbol.asyncDispose]() };
}

/** Starts a `tidecache-node`. */
export async function startNative({ token, maxEntries }, more = []) {
  const flags = maxEntries === undefined ? more : ['--max-entries', `${maxEntries}`, ...more];
  const env = token === undefined ? {} : { TIDECACHE_TOKENS: token };
  const native = await Native.start({ flags, env });
  await letTimePass(COLD_MS);
  const { ws: url, http, respPort } = native;
  return { url, http, respPort, end: () => native.end() };
}

/** The transports by which a test can connect to a node. */
export const WAYS = {
  'a WebSocket': ({ url }, { protocols }) => Talker.socket(url, protocols),
  'a port': ({ node }) => Talker.port(node),
  async TCP({ respPort }) {
    const talker = await Talker.tcp(respPort);
    // A TCP connection uses RESP2 until the client sends `HELLO 3`.
    await talker.ask('*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n');
    return talker;
  },
};
