/** An HTTP origin on loopback that records its requests. The test provides the handler. */
import { createServer } from 'node:http';

import { reservePorts } from '../ports.mjs';

/**
 * Starts an origin with the handler `answer(request, response, url)`. In the result, `asked` lists
 * each request as `METHOD /path`, and `requests` has the request objects.
 */
export async function startOrigin(t, answer) {
  const asked = [];
  const requests = [];
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    asked.push(`${request.method} ${request.url}`);
    requests.push(request);
    void answer(request, response, new URL(request.url, 'http://origin'));
  });
  const [port] = await reservePorts(1);
  await new Promise((resolve) => server.listen(port, '127.0.0.1', resolve));
  const stop = () => {
    server.closeAllConnections();
    return new Promise((resolve) => server.close(resolve));
  };
  t.after(() => stop().catch(() => undefined));
  return { url: `http://127.0.0.1:${port}`, asked, requests, stop };
}

/**
 * Sends a response. It has no `Date` header, because the caches under test use their own clocks.
 */
export function reply(response, headers = {}, body = 'body', status = 200) {
  response.sendDate = false;
  response.writeHead(status, headers);
  response.end(body);
}
