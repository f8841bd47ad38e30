/** The clients that run in Node. `table.test.mjs` describes the interface of a client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { inRoot, write } from '../../lib/projects/project.mjs';
import { until } from '../../lib/wait.mjs';
import { bundle } from './bundle.mjs';
import { need } from './origins.mjs';
import { answerOf } from './requests.mjs';

/** make-fetch-happen, the HTTP cache that npm uses. */
export function makeFetchHappen(_, { project }) {
  const cachePath = path.join(project, 'cacache');
  const fetch = need('make-fetch-happen').defaults({
    cachePath,
    retry: false,
    noProxy: '127.0.0.1',
  });
  return () => ({ ask: (url, init) => answerOf(fetch, url, init) });
}

/** Returns the client that calls `cache.fetch` with the strategy of this name. */
export function cachedFetch(strategy) {
  return async (_, { project }) => {
    const name = `${strategy}.mjs`;
    const source = `export { createCache, ${strategy} as Strategy } from 'tidecache/http';`;
    await write(project, { [name]: await bundle(project, source, 'node') });
    const { createCache, Strategy } = await import(pathToFileURL(path.join(project, name)).href);
    return (options) => {
      const directory = mkdtempSync(path.join(project, 'cache-'));
      let cache = createCache({ storage: { directory } });
      return {
        async ask(url, init) {
          const answer = await answerOf(cache.fetch(fetch, new Strategy(options)), url, init);
          await cache.settled();
          return answer;
        },
        async restart() {
          await cache.close();
          cache = createCache({ storage: { directory } });
        },
        close: () => cache.close(),
      };
    };
  };
}

/** Plain `fetch` through `examples/proxy`. */
export async function exampleProxy(t, { project, relay }) {
  const folder = path.join(project, 'proxy');
  cpSync(inRoot('examples/proxy'), folder, { recursive: true });
  const args = [path.join(folder, 'proxy.mjs'), '--origin', relay.url, '--listen', '0'];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  let output = '';
  child.stdout.on('data', (text) => (output += text));
  const [, proxyUrl] = await until('the proxy listens', () => /on (http:\S+),/.exec(output));
  // In its default cache mode, `fetch` adds `no-cache` to a conditional request.
  const viaProxy = (url, init) =>
    fetch(url.replace(relay.url, proxyUrl), { cache: 'force-cache', ...init });
  const isFresh = async (url) => {
    const response = await viaProxy(url, { headers: { 'cache-control': 'only-if-cached' } });
    await response.arrayBuffer();
    return /ttl=[1-9]/.test(response.headers.get('cache-status'));
  };
  return () => ({
    ask: (url, init) => answerOf(viaProxy, url, init),
    refreshed: (url) => until('the proxy has a fresh response', () => isFresh(url)),
  });
}
