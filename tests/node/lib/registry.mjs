/** A minimal npm registry on loopback. It serves the given tarballs, and has no upstream. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import http from 'node:http';

/**
 * @param {string[]} tarballs their paths
 * @returns {Promise<{ url: string, close: () => void }>}
 */
export async function serveTarballs(tarballs) {
  /** @type {Map<string, (response: http.ServerResponse) => void>} */
  const routes = new Map();
  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const route = routes.get(request.url);
    if (route === undefined) response.writeHead(404).end('{}');
    else route(response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const tarball of tarballs) {
    const manifest = JSON.parse(execFileSync('tar', ['-xzOf', tarball, 'package/package.json']));
    const { name, version } = manifest;
    const where = `/${name}/-/${name}-${version}.tgz`;
    const versions = { [version]: { ...manifest, dist: { tarball: `${url}${where}` } } };
    const document = JSON.stringify({ name, 'dist-tags': { latest: version }, versions });
    routes.set(`/${name}`, (response) => response.end(document));
    routes.set(where, (response) => createReadStream(tarball).pipe(response));
  }
  return { url, close: () => void server.close() };
}
