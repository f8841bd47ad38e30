/**
 * What the oracle takes from the manual. `manual.test.mjs` checks that each quote is there, so the
 * search excuses nothing that users are not told.
 */

const ROUTES = 'http/routes.md';
const MIDDLEWARE = 'http/response-middleware.md';

/** The rules by which `oracle.mjs` lets a response be reused, by page. */
export const RULES = {
  [ROUTES]: [
    '`ttl` shares a response among all *anonymous* requests, which have neither a cookie nor `Authorization`.',
    '`ttl` is the lifetime of a 200 that has neither `Cache-Control` nor `Expires`.',
    'The cache tells users apart only by `Cookie` and `Authorization`.',
    'It then answers requests with cookies too.',
    '| answers a request with `Cookie` | `s-maxage`, `public` or `Vary: Cookie` |',
    '| answers a request with `Authorization` | `s-maxage` or `public` |',
    '| sets a cookie | `public`; the cookie itself is never stored |',
    '`public` or `s-maxage` shares a response with everybody, no matter who asked for it.',
    'A hit skips everything after `routeCache`',
    '`s-maxage` or `must-revalidate` turns both windows off.',
  ],
  [MIDDLEWARE]: [
    'A cached response also answers requests with cookies.',
    '| answers a request with `Cookie` | `s-maxage`, `public`, `Vary: Cookie`',
    '| sets a cookie, even in a hook or middleware | `public` (hits then lack the cookie)',
    'Each `X-Forwarded-Host` gets its own responses.',
    'Later middleware does not run for a hit, and the headers that it sets are stored.',
    'All hooks before the handler and all `onSend` hooks run for hits too',
    '`s-maxage` forbids stale responses.',
  ],
};

/** Whether a layer sets its header while Node writes the head. */
const isInHead = (layer) =>
  layer?.when === 'head' || (layer?.when === 'late' && layer.place === 'outer');

/** Whether a layer sets its header on Node's response, and not through the framework. */
const isOnNode = (layer) => layer?.isOnNode || layer?.place === 'outer' || isInHead(layer);

const allowsStale = ({ control, lifetime }) => `${control} ${lifetime?.what}`.includes('stale');

const MISSES = ['no hits', 'no refill'];
const WRONG_PAGES = ['content', 'status', 'header'];

/**
 * The faults that the manual states as limits. `applies` gets a fault of one of the `kinds`, merged
 * with its sighting, the `app`, and the `history` of all sightings.
 */
export const LIMITS = [
  {
    name: 'the policy of a page has a nonce',
    kinds: MISSES,
    quotes: {
      [ROUTES]: 'or a nonce in its `Content-Security-Policy`. | It is never stored.',
      [MIDDLEWARE]: 'neither is a response with a nonce in its `Content-Security-Policy`',
    },
    applies: ({ now }) => /nonce-/.test(now.headers['content-security-policy']),
  },
  {
    name: "the handler writes to Node's response",
    kinds: MISSES,
    quotes: {
      [ROUTES]: "| In Hono or Fastify, the handler writes to Node's response. |",
      [MIDDLEWARE]: 'or one that the handler writes to `reply.raw` or `env.outgoing` itself.',
    },
    applies: ({ app }) => app.body === 'raw' && !/^express|hono-fetch/.test(app.host),
  },
  {
    name: 'writeHead sets the lifetime',
    kinds: MISSES,
    quotes: {
      [MIDDLEWARE]:
        '| another `Cache-Control` | stores nothing | obeys it; in Hono, it can only restrict storing |',
    },
    applies: ({ app }) =>
      isInHead(app.lifetime) && (app.cache === 'responseCache' || app.framework === 'hono'),
  },
  {
    name: 'writeHead sets Vary',
    kinds: MISSES,
    quotes: { [MIDDLEWARE]: "| a name in `Vary`, other than compression's | stores nothing |" },
    applies: ({ app }) =>
      app.cache === 'responseCache' && app.mark?.what === 'vary' && isInHead(app.mark),
  },
  {
    name: "Hono's Cache-Control replaces private on env.outgoing",
    kinds: MISSES,
    quotes: {
      [MIDDLEWARE]:
        "`private`, `no-store` or `no-cache` on `env.outgoing` counts even if Hono's own `Cache-Control` replaces it.",
    },
    applies: ({ app }) =>
      app.framework === 'hono' && /private|no-store/.test(app.mark?.what) && isOnNode(app.mark),
  },
  {
    name: "Hono's etag() answers a request that has a cookie",
    kinds: ['no refill'],
    quotes: {
      [ROUTES]:
        "Hono's `etag()` turns the response into a 304. | It is not stored if its request has `Cookie`",
    },
    applies: ({ app, now }) =>
      app.framework === 'hono' && app.cache === 'routeCache' && app.etag && now.request.cookie,
  },
  {
    name: "a 304 lacks the page's Vary",
    kinds: ['no refill'],
    quotes: { [ROUTES]: "Browsers get only 304s, which set a cookie or lack the page's `Vary`." },
    applies: ({ app, now, response }) =>
      app.cache === 'routeCache' &&
      /cookie/.test(now.headers.vary) &&
      !/cookie/.test(response.headers.vary),
  },
  {
    name: 'a 304 has a header on env.outgoing',
    kinds: ['no refill'],
    quotes: {
      [MIDDLEWARE]:
        'A request is not repeated if your app, or an outer Express app, has set a header of its 304 on `env.outgoing`.',
    },
    applies({ app }) {
      // Express always sets `X-Powered-By`.
      const usesOutgoing =
        app.host === 'hono-in-express' || [app.mark, app.lifetime].some(isOnNode);
      return app.framework === 'hono' && app.cache === 'responseCache' && usesOutgoing;
    },
  },
  {
    name: 'later middleware sets a header on env.outgoing',
    kinds: ['header'],
    quotes: {
      [ROUTES]: "The headers of later middleware are, except those on Hono's `env.outgoing`.",
      [MIDDLEWARE]: 'Hits lack the headers that it sets on `env.outgoing`.',
    },
    applies({ app, header, isHit }) {
      const layer = { vary: app.mark, 'cache-control': app.lifetime }[header];
      return app.framework === 'hono' && isHit && layer?.place === 'after' && isOnNode(layer);
    },
  },
  {
    name: 'a refresh resends a token or a session with a flash message',
    kinds: ['token', 'flash'],
    quotes: {
      [MIDDLEWARE]: [
        "Repeats and refreshes resend the visitor's cookies",
        'So they can use up a flash message or a single-use token.',
      ],
    },
    applies: ({ app, isHit, isSentAgain }) => allowsStale(app) && isHit && isSentAgain,
  },
  {
    name: 'writeHead sets the next token',
    kinds: ['token'],
    quotes: {
      [MIDDLEWARE]:
        'The cache does not see a cookie that is set only in `writeHead`, so it still repeats that request.',
    },
    applies: ({ app, response, isSentAgain }) =>
      isInHead(app.rotation) && response.status === 304 && isSentAgain,
  },
  {
    name: 'an outer app marks only a new 200 as personal, in writeHead',
    kinds: ['disclosure', ...WRONG_PAGES],
    quotes: {
      [MIDDLEWARE]: [
        'Set `private` and `Vary` before the cache, or in Hono or Fastify itself.',
        'It can store a personal page if `writeHead` makes only a new 200 private',
      ],
    },
    applies({ app: { host, mark }, history, owner }) {
      const isOnlyOnPages = mark?.place === 'outer' && isInHead(mark) && /200|html/.test(mark.only);
      const isCause = ({ who, isSentAgain, response }) =>
        isSentAgain && response.status !== 200 && who === (owner ?? who);
      return host.endsWith('in-express') && isOnlyOnPages && history.some(isCause);
    },
  },
  {
    name: 'a background request of Fastify needs what an outer app knows',
    kinds: WRONG_PAGES,
    quotes: {
      [MIDDLEWARE]:
        'In Fastify, a background request also lacks what the outer app has put on the request, such as its session.',
    },
    applies({ app, history }) {
      const needed = {
        user: app.identity === 'session' ? 'session' : 'auth',
        language: 'language',
      };
      const layer = /csrf|flash/.test(app.shows) ? app.session : app[needed[app.shows]];
      const isOuter = app.host === 'fastify-in-express' && layer?.place === 'outer';
      return isOuter && history.some(({ isSentAgain }) => isSentAgain);
    },
  },
];

/** Returns the name of the limit that explains a fault, if there is one. */
export function limitOf(fault) {
  return LIMITS.find(({ kinds, applies }) => kinds.includes(fault.kind) && applies(fault))?.name;
}
