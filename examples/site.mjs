/** Bundles an example's page as your build would, and serves it on loopback only. */
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { fileURLToPath } from 'node:url';

import { build } from 'esbuild';

/** Serves the page in `folder`, a file URL. Resolves with `{ url, tell, close }`. */
export async function servePage(folder) {
  const { outputFiles } = await build({
    bundle: true,
    entryPoints: [fileURLToPath(new URL('gateway-page.mjs', import.meta.url))],
    format: 'esm',
    target: 'es2022',
    write: false,
  });
  const files = {
    '/': ['text/html; charset=utf-8', await readFile(new URL('index.html', folder))],
    '/page.js': ['text/javascript; charset=utf-8', outputFiles[0].contents],
  };
  const server = createServer(({ url }, response) => {
    const [type, body] = files[url] ?? ['text/plain', 'not found\n'];
    response.writeHead(url in files ? 200 : 404, { 'content-type': type }).end(body);
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    url: `http://127.0.0.1:${server.address().port}/`,
    /** Publishes `/settings.json`, from which the page reads which server to use. */
    tell(settings) {
      files['/settings.json'] = ['application/json', JSON.stringify(settings)];
    },
    close() {
      server.closeAllConnections();
      return new Promise((resolve) => server.close(resolve));
    },
  };
}
