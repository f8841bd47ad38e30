/** Requests to the apps of route-apps.mjs. */
import { once } from 'node:events';
import http from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';

const agent = new http.Agent({ keepAlive: true });

/** Starts a request. All apps get the same `Host`, as behind a load balancer. */
export function open({ port }, path, headers = {}, method = 'GET') {
  const to = { host: '127.0.0.1', port, path, method, agent };
  return http.request({ ...to, headers: { host: 'shop.test', ...headers } }).end();
}

/** Resolves with `{ status, fields, bytes, body, isHit }`; the body is decompressed. */
export async function ask(...given) {
  const [response] = await once(open(...given), 'response');
  const { statusCode: status, headers: fields } = response;
  const sent = await buffer(response);
  const bytes = fields['content-encoding'] === 'gzip' && sent.length > 0 ? gunzipSync(sent) : sent;
  const isHit = /tidecache;hit/.test(fields['cache-status']);
  return { status, fields, bytes, body: bytes.toString(), isHit };
}

/** Returns a Promise with a method `open` that resolves it. */
export function gate() {
  let resolve;
  return Object.assign(new Promise((given) => (resolve = given)), { open: resolve });
}
