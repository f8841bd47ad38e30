/**
 * The rules and limits from the manual that `oracle.mjs` relies on. `manual.test.mjs` checks that
 * each quote is in the manual, so the tests tolerate only documented behaviour.
 */
import { reusableFor } from './oracle.mjs';
import { BEFORE, EXPECT_HITS, EXPIRE, get, PRIVATE, PUBLIC, PUBLIC_OR_STALE } from './pinned.mjs';
import { PUBLIC_PAGE, PURGE, revalidate, signIn, USERS_PAGE } from './pinned.mjs';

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

/** Whether a middleware layer sets its header inside Node's `writeHead`. */
const isInHead = (layer) =>
  layer?.when === 'head' || (layer?.when === 'late' && layer.place === 'outer');

/** Whether a layer sets its header on Node's response, and not through the framework. */
const isOnNode = (layer) => layer?.isOnNode || layer?.place === 'outer' || isInHead(layer);

const allowsStale = ({ control, lifetime }) => `${control} ${lifetime?.what}`.includes('stale');

/** Whether a middleware layer sets its header only on 200 responses, or only on HTML. */
const marksOnlyPages = (mark) => mark?.when !== 'early' && /200|html/.test(mark?.only);

const plan = (framework, config, ...steps) => ({ framework, config, steps });

const MISSES = ['no hits', 'no refill'];
const WRONG_PAGES = ['content', 'status', 'header'];
/**
 * The request headers that identify a user in these apps, and that the cache treats as credentials.
 */
const CREDENTIALS = ['cookie', 'authorization', 'x-api-key', 'x-forwarded-user'];

/**
 * The faults that the manual documents as limits. `applies` gets a fault of one of the `kinds`,
 * merged with its sighting (see `oracle.mjs`), the `app`, and the `history` of all sightings. The
 * `example` is a plan that must still show the limit, so that a fixed limit cannot stay in this
 * list.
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
    example: plan('fastify', { nonce: BEFORE, body: 'stream' }, EXPECT_HITS),
  },
  {
    name: "the handler writes to Node's response",
    kinds: MISSES,
    quotes: {
      [ROUTES]: "| In Hono or Fastify, the handler writes to Node's response. |",
      [MIDDLEWARE]: 'or one that the handler writes to `reply.raw` or `env.outgoing` itself.',
    },
    applies: ({ app }) => app.body === 'raw' && !/^express|hono-fetch/.test(app.host),
    example: plan('fastify', { body: 'raw' }, EXPECT_HITS),
  },
  {
    name: 'writeHead sets the lifetime',
    kinds: MISSES,
    quotes: {
      [MIDDLEWARE]:
        '| another `Cache-Control` or `Expires` | stores nothing | obeys it; in Hono, it can only restrict storing |',
    },
    applies: ({ app }) =>
      isInHead(app.lifetime) && (app.cache === 'responseCache' || app.framework === 'hono'),
    example: plan(
      'hono',
      { lifetime: { ...BEFORE, what: PUBLIC, when: 'head' }, cache: 'responseCache' },
      EXPECT_HITS,
    ),
  },
  {
    name: 'writeHead sets Vary',
    kinds: MISSES,
    quotes: { [MIDDLEWARE]: "| a name in `Vary`, other than compression's | stores nothing |" },
    applies: ({ app }) =>
      app.cache === 'responseCache' && app.mark?.what === 'vary' && isInHead(app.mark),
    example: plan(
      'fastify',
      { ...PUBLIC_PAGE, mark: { ...BEFORE, what: 'vary', when: 'head' } },
      EXPECT_HITS,
    ),
  },
  {
    name: 'writeHead sets Vary: Cookie in Hono',
    kinds: MISSES,
    quotes: { [MIDDLEWARE]: 'in Hono, a late `Vary: Cookie` does not allow storing' },
    applies: ({ app, now }) =>
      app.framework === 'hono' &&
      isInHead(app.mark) &&
      now.request.cookie &&
      /cookie/.test(now.headers.vary) &&
      !/public|s-maxage/.test(now.headers['cache-control']),
    example: plan(
      'hono',
      {
        identity: 'session',
        control: 'max-age=60',
        setsCookie: true,
        mark: { ...BEFORE, what: 'vary', when: 'head' },
      },
      EXPECT_HITS,
    ),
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
    example: plan(
      'hono',
      { control: PUBLIC, mark: { ...BEFORE, what: 'private', when: 'early', isOnNode: true } },
      EXPECT_HITS,
    ),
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
    example: plan('hono', { control: PUBLIC, setsCookie: true, etag: BEFORE }, EXPECT_HITS),
  },
  {
    name: "a 304 lacks the page's Vary",
    kinds: ['no refill'],
    quotes: {
      [ROUTES]: "Browsers get only 304s, which set a cookie or lack the page's `Vary`.",
      [MIDDLEWARE]:
        'If its `Cache-Control` or `Expires` allows storing and gives a lifetime above zero, the cache repeats',
    },
    applies: ({ now, response }) =>
      now.request.cookie &&
      /cookie/.test(now.headers.vary) &&
      !/cookie/.test(response.headers.vary),
    example: plan(
      'express',
      {
        identity: 'session',
        control: 'max-age=60',
        setsCookie: true,
        mark: { ...BEFORE, what: 'vary', only: '200', when: 'head' },
      },
      EXPECT_HITS,
    ),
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
    example: plan('hono', { ...PUBLIC_PAGE, host: 'hono-in-express', etag: BEFORE }, EXPECT_HITS),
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
    example: plan(
      'hono',
      { mark: { place: 'after', what: 'vary', when: 'late', isOnNode: true } },
      get('gil'),
      get('gil'),
    ),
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
    example: plan(
      'fastify',
      { ...PUBLIC_PAGE, control: PUBLIC_OR_STALE, rotation: { ...BEFORE, when: 'early' } },
      signIn('ada'),
      get('gil'),
      EXPIRE,
      get('ada'),
    ),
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
    example: plan(
      'fastify',
      { ...PUBLIC_PAGE, etag: BEFORE, rotation: { ...BEFORE, when: 'head' } },
      signIn('ada'),
      get('ada'),
      EXPIRE,
      PURGE,
      revalidate('ada'),
    ),
  },
  {
    name: 'an outer app marks only a new 200 as personal, in writeHead',
    kinds: ['disclosure', ...WRONG_PAGES],
    quotes: {
      [MIDDLEWARE]: [
        'Set `private` and `Vary` before the cache, or in Hono or Fastify itself.',
        'It can store a personal page if `writeHead` sets `private` or a cookie only for a new 200',
      ],
    },
    applies({ app: { host, mark }, history, owner }) {
      const isOnlyOnPages = mark?.place === 'outer' && marksOnlyPages(mark);
      const isCause = ({ who, isSentAgain, response }) =>
        isSentAgain && response.status !== 200 && who === (owner ?? who);
      return host.endsWith('in-express') && isOnlyOnPages && history.some(isCause);
    },
    example: plan(
      'hono',
      {
        ...USERS_PAGE,
        host: 'hono-in-express',
        cache: 'responseCache',
        control: PUBLIC_OR_STALE,
        mark: { place: 'outer', ...PRIVATE, only: 'personal 200', when: 'head' },
      },
      signIn('ada'),
      get('gil'),
      EXPIRE,
      [{ who: 'ada', how: 'bad range' }],
      get('gil'),
    ),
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
    example: plan(
      'fastify',
      {
        host: 'fastify-in-express',
        cache: 'responseCache',
        control: PUBLIC_OR_STALE,
        shows: 'user',
        auth: { place: 'outer' },
      },
      signIn('ada'),
      get('ada'),
      EXPIRE,
      get('ada'),
      get('ada'),
    ),
  },
  {
    name: "middleware outside Hono's etag() marks only a 200 as personal",
    kinds: ['disclosure', ...WRONG_PAGES],
    quotes: {
      [ROUTES]: [
        '`Vary` with its name, before `routeCache` and for every request',
        '`Cache-Control: private`, so that it is not stored; in Hono, before `await next()`',
        'It is not stored if its request has `Cookie`, `Authorization` or an API key that `Vary` does not name.',
      ],
    },
    applies({ app, history, owner }) {
      const isCause = ({ who, isHit, response, now }) =>
        !isHit &&
        response.status === 304 &&
        who === (owner ?? who) &&
        CREDENTIALS.every((name) => !now.request[name] || response.headers.vary?.includes(name));
      const isBehindEtag = app.framework === 'hono' && app.cache === 'routeCache' && app.etag;
      return isBehindEtag && marksOnlyPages(app.mark) && history.some(isCause);
    },
    example: plan(
      'hono',
      {
        ...USERS_PAGE,
        identity: 'tailscale',
        mark: { ...BEFORE, ...PRIVATE, only: 'personal 200', when: 'late' },
        etag: BEFORE,
      },
      signIn('bob'),
      get('bob'),
      EXPIRE,
      revalidate('bob'),
      get('gil'),
    ),
  },
  {
    name: 'a Vary: Cookie of middleware is replaced',
    kinds: WRONG_PAGES,
    quotes: {
      [ROUTES]: 'A `Vary` that you set before `routeCache` counts even if the handler replaces it',
      [MIDDLEWARE]: 'A `Vary` of earlier middleware counts even if the handler replaces it.',
    },
    // The replaced `Vary: Cookie` still counts, so the cache stores the visitor's own page,
    // although the final headers do not allow it.
    applies({ app, view, now, earlier, trouble }) {
      const isOwnPage = (answer) => {
        const kept = { ...answer, headers: { ...answer.headers, vary: 'cookie' } };
        const seconds = reusableFor(app, kept, now.request, trouble !== undefined);
        const isSame = answer.body.slice(0, 40) === view.body.slice(0, 40);
        return isSame && !answer.isPurged && now.at - answer.at < seconds * 1000;
      };
      const isReplaced = app.mark?.what === 'vary' && !/cookie/.test(now.headers.vary);
      return isReplaced && now.request.cookie && earlier.some(isOwnPage);
    },
    example: plan(
      'fastify',
      {
        cache: 'responseCache',
        identity: 'session',
        control: 'max-age=60',
        replacesVary: true,
        mark: { ...BEFORE, what: 'vary', when: 'early' },
      },
      get('ada'),
      { do: 'change' },
      get('ada'),
    ),
  },
];

/** Returns the name of the limit that explains a fault, if there is one. */
export function limitOf(fault) {
  return LIMITS.find(({ kinds, applies }) => kinds.includes(fault.kind) && applies(fault))?.name;
}
