/** Today's nodes as a recorded conversation wants them, all by one interface. */
import * as ws from 'ws';

import { Native } from '../../../lib/servers/native.mjs';
import { letTimePass } from '../../../lib/wait.mjs';
import { today } from './packages.mjs';
import { Talker } from './talker.mjs';

const { CacheNode } = await today('cluster');

/** For so long a node that has started takes nothing that was written at once. */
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

/** Ways to talk to a node. */
export const WAYS = {
  'a WebSocket': ({ url }, { protocols }) => Talker.socket(url, protocols),
  'a port': ({ node }) => Talker.port(node),
  async TCP({ respPort }) {
    const talker = await Talker.tcp(respPort);
    // There the older protocol is spoken until somebody asks for this one.
    await talker.ask('*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n');
    return talker;
  },
};
