/**
 * Measures one freshness decision of the response cache, and one hit through `cache.fetch`. Prints
 * a line of JSON with microseconds of CPU time.
 *
 * A decision is `Rules.plan` for a stored response and a typical Chromium request, plus a touch of
 * the index. It is compared with an in-memory policy object of http-cache-semantics. A hit fetches
 * the URL and reads the body. It is compared with undici's `interceptors.cache`.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';

import CachePolicy from 'http-cache-semantics';
import { Agent, fetch as undiciFetch, interceptors } from 'undici';

import { median } from '../lib/statistics.mjs';
import { loadInsides, loadPackage } from './source.mjs';

const DECISIONS = 100_000;
const HITS = 3_000;
const BODY = 'x'.repeat(10_000);

const REQUEST = {
  accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8',
  'accept-encoding': 'gzip, deflate, br, zstd',
  'accept-language': 'en-GB,en;q=0.9,de;q=0.8',
  'sec-fetch-dest': 'document',
  'sec-fetch-mode': 'navigate',
  'sec-fetch-site': 'same-origin',
  'user-agent': 'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/150',
};
const RESPONSE = {
  'cache-control': 'public, max-age=3600, stale-while-revalidate=60',
  'content-length': '10000',
  'content-type': 'text/html; charset=utf-8',
  date: new Date().toUTCString(),
  etag: '"33a64df551425fcc55e4d42a148795d9f25f89d4"',
  'last-modified': 'Wed, 21 Oct 2026 07:28:00 GMT',
  server: 'nginx',
  'strict-transport-security': 'max-age=63072000',
  vary: 'Accept-Encoding',
  'x-content-type-options': 'nosniff',
};

/** Serializes headers to the text format that `Rules` parses. */
const textOf = (fields) =>
  Object.entries(fields)
    .map((pair) => `${pair.join(':')}\n`)
    .join('');

/** Returns the CPU time of `count` runs of `work`, in microseconds each. */
async function cost(count, work) {
  const before = process.cpuUsage();
  await work(count);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

/** Returns the decision benchmarks by name. Each is a function that makes `count` decisions. */
function decisions({ openIndex, Rules }) {
  const rules = new Rules({ shared: false });
  const index = openIndex({ maxBytes: 1e8, maxEntries: Infinity });
  const url = 'https://example.com/a/page.html?with=a&query=of&some=length';
  const requestText = textOf(REQUEST);
  const now = Date.now();
  const stored = {
    status: 200,
    headers: textOf(RESPONSE),
    requestHeaders: rules.variantKey('Accept-Encoding', requestText),
    requestedAt: now,
    receivedAt: now,
    url,
    method: 'GET',
  };
  const request = { method: 'GET', url, headers: requestText };
  index.put(url, 10_000);
  const plain = { method: 'GET', url, headers: REQUEST };
  const policy = new CachePolicy(plain, { status: 200, headers: RESPONSE }, { shared: false });
  let fresh = 0;
  return {
    decision: (count) => {
      for (let at = 0; at < count; at++) {
        if (rules.plan(request, stored, now + at).verdict === 'fresh') fresh++;
        index.touch(url, 10_000);
      }
      if (fresh === 0) throw new Error('nothing was fresh');
    },
    keptPolicy: (count) => {
      for (let at = 0; at < count; at++) if (!policy.satisfiesWithoutRevalidation(plain)) fresh--;
    },
  };
}

/** Returns the hit benchmarks by name. Each sends only its first request to the server. */
function hits(createCache, url) {
  const cached = createCache({ storage: 'memory' }).fetch(globalThis.fetch);
  const dispatcher = new Agent().compose(interceptors.cache({ type: 'private' }));
  const repeat = (get) => async (count) => {
    for (let at = 0; at < count; at++) {
      const body = await (await get()).text();
      if (body.length !== BODY.length) throw new Error('another body');
    }
  };
  return {
    hit: repeat(() => cached(url)),
    undiciHit: repeat(() => undiciFetch(url, { dispatcher })),
  };
}

async function main() {
  const { rounds } = JSON.parse(process.argv[2]);
  const server = createServer((_, response) => {
    response.writeHead(200, RESPONSE).end(BODY);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { createCache } = await loadPackage();
  const url = `http://127.0.0.1:${server.address().port}/page`;
  const works = [
    ...Object.entries(decisions(await loadInsides())).map((one) => [...one, DECISIONS]),
    ...Object.entries(hits(createCache, url)).map((one) => [...one, HITS]),
  ];
  const costs = new Map(works.map(([name]) => [name, []]));
  // The first round warms up and does not count.
  for (let round = 0; round <= rounds; round++) {
    for (const [name, work, count] of works) {
      const each = await cost(count, work);
      if (round > 0) costs.get(name).push(each);
    }
  }
  server.closeAllConnections();
  server.close();
  const medians = [...costs].map(([name, all]) => [name, median(all)]);
  console.log(JSON.stringify(Object.fromEntries(medians)));
  process.exit(0);
}

await main();
