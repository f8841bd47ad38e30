/**
 * Regression cases: plans that have found a fault in each of their `frameworks`. They are written
 * out, because a seed's plan changes whenever `plan.mjs` does.
 */
import { BEFORE, EXPECT_HITS, EXPIRE, get, PRIVATE, PUBLIC, PUBLIC_OR_STALE } from './pinned.mjs';
import { fromAd, PUBLIC_PAGE, PURGE, revalidate, signIn } from './pinned.mjs';
import { TRACKING_PAGE, USERS_PAGE } from './pinned.mjs';

const BOTH = ['hono', 'fastify'];
const ALL = ['express', ...BOTH];

export const KNOWN_FAULTS = [
  {
    rule: "a hit does not replay the handler's cookie",
    frameworks: ['hono'],
    config: { ...PUBLIC_PAGE, setsCookie: true },
    steps: [get('gil'), get('hal')],
  },
  {
    rule: 'a hit does not replay the cookie of a later session middleware',
    frameworks: ['hono'],
    config: { ...PUBLIC_PAGE, session: { place: 'after' } },
    steps: [get('gil'), get('hal')],
  },
  {
    rule: 'a stream that fails over HTTP/2 is not stored',
    frameworks: ['fastify'],
    config: { ...PUBLIC_PAGE, host: 'fastify-h2', body: 'stream', hasOwnEtag: true },
    steps: [[{ who: 'gil', how: 'get', trouble: 'cut' }], revalidate('gil'), get('gil')],
  },
  {
    rule: 'a 416 is not stored',
    frameworks: BOTH,
    config: { ...PUBLIC_PAGE, body: 'file' },
    steps: [[{ who: 'gil', how: 'bad range' }], get('hal')],
  },
  {
    rule: 'a returning browser refills the cache',
    frameworks: BOTH,
    config: { ...PUBLIC_PAGE, etag: BEFORE },
    steps: [EXPECT_HITS],
  },
  ...['routeCache', 'responseCache'].map((cache) => ({
    rule: `${cache} does not store RESPONSE_ALREADY_SENT`,
    frameworks: ['hono'],
    config: { cache, body: 'raw' },
    steps: [get('gil'), get('bob')],
  })),
  {
    rule: 'a refresh obeys a Vary on env.outgoing',
    frameworks: ['hono'],
    config: {
      ...USERS_PAGE,
      cache: 'responseCache',
      control: PUBLIC_OR_STALE,
      mark: { ...BEFORE, what: 'vary', when: 'late', isOnNode: true },
    },
    steps: [signIn('ada'), get('ada'), EXPIRE, get('ada'), get('gil')],
  },
  {
    rule: 'routeCache stores no personal page behind a 304',
    frameworks: ['hono'],
    config: {
      ...USERS_PAGE,
      control: 's-maxage=60',
      identity: 'bearer',
      mark: { ...BEFORE, ...PRIVATE, only: 'personal 200', when: 'late' },
      etag: BEFORE,
    },
    steps: [signIn('ada'), get('ada'), EXPIRE, revalidate('ada'), get('gil')],
  },
  ...['routeCache', 'responseCache'].map((cache) => ({
    rule: `${cache} inside Express does not share the form of a new session`,
    frameworks: ['hono'],
    config: {
      host: 'hono-in-express',
      cache,
      control: 'max-age=60',
      shows: 'csrf',
      session: { place: 'outer' },
    },
    steps: [get('gil'), get('bob')],
  })),
  ...['routeCache', 'responseCache'].map((cache) => ({
    rule: `${cache} obeys private that is set in writeHead`,
    frameworks: ['hono'],
    config: {
      ...USERS_PAGE,
      cache,
      control: PUBLIC,
      mark: { ...BEFORE, ...PRIVATE, when: 'head' },
    },
    steps: [signIn('ada'), get('ada'), get('gil')],
  })),
  {
    rule: 'responseCache obeys a Vary that is set in writeHead',
    frameworks: BOTH,
    config: { ...PUBLIC_PAGE, ...USERS_PAGE, mark: { ...BEFORE, what: 'vary', when: 'head' } },
    steps: [signIn('ada'), get('ada'), get('gil')],
  },
  {
    rule: 'a refill inside Express keeps the Vary of Express',
    frameworks: ['fastify'],
    config: {
      ...PUBLIC_PAGE,
      ...USERS_PAGE,
      host: 'fastify-in-express',
      mark: { place: 'outer', what: 'vary', when: 'early' },
      etag: BEFORE,
    },
    steps: [signIn('ada'), get('ada'), EXPIRE, revalidate('ada'), get('gil')],
  },
  {
    rule: 'routeCache stores no page behind a 304 that is private for an address',
    frameworks: ['hono'],
    config: {
      ...USERS_PAGE,
      mark: { ...BEFORE, ...PRIVATE, only: 'personal 200', when: 'late' },
      etag: BEFORE,
    },
    steps: [get('ada'), revalidate('ada'), get('gil')],
  },
  ...['routeCache', 'responseCache'].map((cache) => ({
    rule: `${cache} keeps a Vary that later middleware sets on env.outgoing`,
    frameworks: ['hono'],
    config: {
      cache,
      control: PUBLIC,
      mark: { place: 'after', what: 'vary', when: 'late', isOnNode: true },
    },
    steps: [get('gil'), get('gil')],
  })),
  {
    rule: "a refresh does not use up a visitor's token",
    frameworks: BOTH,
    config: { ...PUBLIC_PAGE, control: PUBLIC_OR_STALE, rotation: { ...BEFORE, when: 'early' } },
    steps: [signIn('ada'), get('ada'), EXPIRE, get('ada')],
  },
  {
    rule: 'a refresh obeys an outer app that marks only a 200 as personal',
    frameworks: ['hono'],
    config: {
      ...USERS_PAGE,
      host: 'hono-in-express',
      cache: 'responseCache',
      control: PUBLIC_OR_STALE,
      mark: { place: 'outer', ...PRIVATE, only: 'personal 200', when: 'head' },
    },
    steps: [get('gil'), EXPIRE, [{ who: 'ada', how: 'bad range' }], get('gil')],
  },
  {
    rule: 'a HEAD does not renew an outdated page',
    frameworks: ['hono'],
    config: PUBLIC_PAGE,
    steps: [get('gil'), { do: 'change' }, EXPIRE, [{ who: 'hal', how: 'head' }], get('gil')],
  },
  {
    rule: 'a refill does not stall the requests that hold the connections of a pool',
    frameworks: BOTH,
    config: { ...PUBLIC_PAGE, etag: BEFORE, pool: { ...BEFORE, size: 2 } },
    steps: [get('gil'), PURGE, [...revalidate('gil'), ...get('ada'), ...get('bob'), ...get('hal')]],
  },
  ...[
    ['the 304 of ETag middleware', { etag: { place: 'after' } }],
    ["the handler's own 304", { hasOwnEtag: true }],
  ].map(([name, source]) => ({
    rule: `a refresh token is not used again after ${name}`,
    frameworks: BOTH,
    config: { ...PUBLIC_PAGE, rotation: { ...BEFORE, when: 'late' }, ...source },
    steps: [signIn('ada'), get('ada'), EXPIRE, PURGE, revalidate('ada')],
  })),
  ...[
    ['cleanRequest', { cleans: 'first' }],
    ['keepCookies', { keepsCookies: true }],
  ].map(([name, filter]) => ({
    rule: `${name} is still first when OpenTelemetry wraps it`,
    frameworks: ALL,
    config: { ...TRACKING_PAGE, ...filter, isTraced: true },
    steps: [fromAd('bob'), get('gil'), EXPECT_HITS],
  })),
  {
    rule: 'cleanRequest does nothing after middleware that OpenTelemetry wraps',
    frameworks: ALL,
    config: { ...TRACKING_PAGE, cleans: 'late', isTraced: true },
    steps: [fromAd('bob'), get('gil'), get('hal')],
  },
  ...['routeCache', 'responseCache'].flatMap((cache) =>
    ['device', 'address'].map((shows) => ({
      rule: `${cache} does not share a page whose handler reads the ${shows}`,
      frameworks: cache === 'routeCache' ? ALL : BOTH,
      config: { cache, control: PUBLIC, shows, trustsProxy: true, ignoresLanguage: true },
      steps: [get('gil'), get('bob'), get('gil'), EXPECT_HITS],
    })),
  ),
  {
    rule: "a user's response that bypasses the cache gets private",
    frameworks: ALL,
    config: { identity: 'bearer', auth: BEFORE, shows: 'user', namesUser: 'id' },
    steps: [signIn('ada'), [{ who: 'ada', how: 'if-match' }], EXPECT_HITS],
  },
  {
    rule: "a user's private does not replace no-store on Node's response",
    frameworks: ['hono'],
    config: {
      namesUser: 'id',
      auth: BEFORE,
      mark: { ...BEFORE, what: 'no-store', only: 'personal', when: 'late', isOnNode: true },
    },
    steps: [signIn('ada'), get('ada')],
  },
  {
    rule: "a user's hit keeps the lifetime on Node's response",
    frameworks: ['hono'],
    config: {
      namesUser: 'id',
      auth: BEFORE,
      lifetime: { ...BEFORE, what: 'max-age=60', when: 'early', isOnNode: true },
    },
    steps: [signIn('ada'), EXPECT_HITS],
  },
];
