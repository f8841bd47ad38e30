/**
 * The test cases in which Tidecache may cause more downloads than a control. More wrong answers are
 * never accepted. Each pattern is matched against a case's name, `client, origin: scenario`.
 */
const ACCEPTED = [
  {
    cells: /^(NetworkFirst|StaleWhileRevalidate),/,
    reason: 'outside browsers, these strategies send no validators',
  },
  {
    cells: /^worker in Firefox, (Express|Koa)/,
    reason:
      'Firefox adds `no-cache` to our validators, to which Express and Koa never answer 304. ' +
      'Our own `max-age=0` would avoid that, but make a shared cache ask its origin each time',
  },
  {
    cells: /^worker in Firefox, .*: caller's (ETag|date)$/,
    reason: "Firefox gives a page's conditional request the cache mode `no-store`, which we obey",
  },
  {
    cells: /, Apache: caller's date$/,
    reason: "Apache never matches its own `-gzip` ETag, and ours overrules the caller's date",
  },
  {
    cells: /^proxy, (Express JSON|Hono|Koa|Fastify JSON): (refused )?range$/,
    reason: '`fetch` asks for a range without compression, which is a second variant for a proxy',
  },
];

/** Returns why a test case may cause more downloads, or `undefined` if it may not. */
export function reasonToAccept(cell) {
  return ACCEPTED.find(({ cells }) => cells.test(cell))?.reason;
}
