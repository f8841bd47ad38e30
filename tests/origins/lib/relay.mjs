/**
 * A relay between the clients and the origins, which logs the status of each response. It changes
 * only the port of a redirect and, if a scenario asks for it, `Cache-Control` and the validators.
 *
 * It also listens on a second port, which browsers treat as another origin. Like a CDN, that port
 * lets every page read its responses, but allows no extra request headers in a preflight.
 */
import http from 'node:http';
import { pipeline } from 'node:stream';

import { reply, startOrigin } from '../../lib/servers/origin.mjs';

/** The statuses with which servers send a file's `Cache-Control`, including two errors. */
const OF_THE_FILE = [200, 206, 304, 412, 416];

const TYPES = { html: 'text/html', js: 'text/javascript' };

export class Relay {
  /** The URL that clients use. */
  url;
  /** The source of the pages and scripts for browsers, by path. */
  pages = new Map();
  #cdnUrl;
  #routes = [];

  static async start(t) {
    const relay = new Relay();
    const site = await startOrigin(t, (request, response) => relay.#answer(request, response));
    const cdn = await startOrigin(t, (request, response) => {
      response.setHeader('access-control-allow-origin', '*');
      response.setHeader('access-control-expose-headers', 'content-encoding');
      forward(relay.#routeOf(request), request, response);
    });
    relay.url = site.url;
    relay.#cdnUrl = cdn.url;
    return relay;
  }

  /**
   * Forwards a new folder below `parent` to the origin at `port`. Returns its route, which has the
   * `folder` and the `log`. Once `isOnCdn` is set, its requests are redirected to the second port.
   */
  addRoute(parent, port, { cacheControl = [], hasNoValidators }) {
    const folder = `${parent}${this.#routes.length}/`;
    const route = { folder, port, cacheControl, hasNoValidators, log: [], isOnCdn: false };
    this.#routes.push(route);
    return route;
  }

  #routeOf({ url }) {
    return this.#routes.find(({ folder }) => url.startsWith(folder));
  }

  #answer(request, response) {
    const { url } = request;
    const route = this.#routeOf(request);
    if (route?.isOnCdn) {
      reply(response, { location: this.#cdnUrl + url }, '', 302);
    } else if (route !== undefined) {
      forward(route, request, response);
    } else if (this.pages.has(url)) {
      reply(response, { 'content-type': TYPES[url.split('.').at(-1)] }, this.pages.get(url));
    } else {
      reply(response, {}, '', 404);
    }
  }
}

function forward({ port, cacheControl, hasNoValidators, log }, request, response) {
  const { method, url } = request;
  // Disable keep-alive, because an origin may close a connection just as it is reused.
  const headers = { ...request.headers, connection: 'close' };
  const outgoing = http.request({ host: '127.0.0.1', port, method, path: url, headers });
  outgoing.on('error', () => response.destroy());
  outgoing.on('response', (answer) => {
    const { statusCode } = answer;
    const fields = { ...answer.headers };
    delete fields.connection;
    if (cacheControl.length > 0 && OF_THE_FILE.includes(statusCode)) {
      fields['cache-control'] = cacheControl[log.length] ?? cacheControl.at(-1);
    }
    if (hasNoValidators) {
      delete fields.etag;
      delete fields['last-modified'];
    }
    if (fields.location !== undefined) {
      fields.location = new URL(fields.location, `http://origin${url}`).pathname;
    }
    log.push(method === 'GET' ? `${statusCode}` : `${method}:${statusCode}`);
    pipeline(answer, response.writeHead(statusCode, fields), () => undefined);
  });
  outgoing.end();
}
