/**
 * The server of a Hono app in the tests. By default that is `@hono/node-server`, which replaces the
 * global `Request`. `HONO_SERVER` names one that does not, and passes a stand-in to the app.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';

/** The package that the tests load for `hono`. hono4.test.mjs sets `HONO_PACKAGE`. */
export const HONO = process.env.HONO_PACKAGE ?? 'hono';

const need = createRequire(new URL('../../../target/adapters/', import.meta.url));
const ADDRESS = { hostname: '127.0.0.1', port: 0 };

/** Functions that take a `fetch` and return a server of Node, or a Promise of one. */
const HONO_SERVERS = {
  default: (fetch) => need('@hono/node-server').serve({ fetch, ...ADDRESS }),
  'native-request': (fetch) =>
    need('@hono/node-server').serve({ fetch, ...ADDRESS, overrideGlobalObjects: false }),
  async srvx(fetch) {
    const { serve } = await import(pathToFileURL(need.resolve('srvx/node')).href);
    return serve({ fetch, ...ADDRESS, silent: true, gracefulShutdown: false }).node.server;
  },
};

/** Resolves with a server of Node that listens. */
export async function serveHono({ fetch }, name = process.env.HONO_SERVER ?? 'default') {
  const server = await HONO_SERVERS[name](fetch);
  if (!server.listening) await once(server, 'listening');
  // After a stall, this timer would end a connection whose next request has not been read yet.
  server.keepAliveTimeout = 0;
  return server;
}

/** Returns the frameworks to test. A run with `HONO_SERVER` repeats only the tests of Hono. */
export const chosenFrameworks = (all) => (process.env.HONO_SERVER ? { Hono: all.Hono } : all);
