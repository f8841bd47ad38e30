/**
 * Regression cases: bugs of earlier releases. Each is an explicit plan, because a seed's plan
 * changes whenever `plan.mjs` does. With its `release`, the plan shows a fault of its `kind` in
 * each of its `frameworks`.
 */
import { BEFORE, EXPECT_HITS, EXPIRE, get, PRIVATE, PUBLIC, PUBLIC_OR_STALE } from './pinned.mjs';
import { PUBLIC_PAGE, PURGE, revalidate, signIn, USERS_PAGE } from './pinned.mjs';

const BOTH = ['hono', 'fastify'];

export const KNOWN_FAULTS = [
  {
    rule: "a hit does not replay the handler's cookie",
    release: '0.9.0',
    frameworks: ['hono'],
    kind: 'cookie',
    config: { ...PUBLIC_PAGE, setsCookie: true },
    steps: [get('gil'), get('hal')],
  },
  {
    rule: 'a hit does not replay the cookie of a later session middleware',
    release: '0.9.0',
    frameworks: ['hono'],
    kind: 'cookie',
    config: { ...PUBLIC_PAGE, session: { place: 'after' } },
    steps: [get('gil'), get('hal')],
  },
  {
    rule: 'a 416 is not stored',
    release: '0.10.0',
    frameworks: BOTH,
    kind: 'status',
    config: { ...PUBLIC_PAGE, body: 'file' },
    steps: [[{ who: 'gil', how: 'bad range' }], get('hal')],
  },
  {
    rule: 'a returning browser refills the cache',
    release: '0.10.0',
    frameworks: BOTH,
    kind: 'no refill',
    config: { ...PUBLIC_PAGE, etag: BEFORE },
    steps: [EXPECT_HITS],
  },
  ...['routeCache', 'responseCache'].map((cache) => ({
    rule: `${cache} does not store RESPONSE_ALREADY_SENT`,
    release: '0.10.0',
    frameworks: ['hono'],
    kind: 'content',
    config: { cache, body: 'raw' },
    steps: [get('gil'), get('bob')],
  })),
  {
    rule: 'a refresh obeys a Vary on env.outgoing',
    release: '0.10.0',
    frameworks: ['hono'],
    kind: 'disclosure',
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
    release: '0.10.0',
    frameworks: ['hono'],
    kind: 'disclosure',
    config: {
      ...USERS_PAGE,
      control: PUBLIC,
      identity: 'bearer',
      mark: { ...BEFORE, ...PRIVATE, only: 'personal 200', when: 'late' },
      etag: BEFORE,
    },
    steps: [signIn('ada'), get('ada'), EXPIRE, revalidate('ada'), get('gil')],
  },
  ...['routeCache', 'responseCache'].map((cache) => ({
    rule: `${cache} inside Express does not share the form of a new session`,
    release: '0.11.0',
    frameworks: ['hono'],
    kind: 'disclosure',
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
    release: '0.11.0',
    frameworks: ['hono'],
    kind: 'disclosure',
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
    release: '0.11.0',
    frameworks: BOTH,
    kind: 'disclosure',
    config: { ...PUBLIC_PAGE, ...USERS_PAGE, mark: { ...BEFORE, what: 'vary', when: 'head' } },
    steps: [signIn('ada'), get('ada'), get('gil')],
  },
  {
    rule: 'a repeat inside Express keeps the Vary of Express',
    release: '0.11.0',
    frameworks: ['fastify'],
    kind: 'disclosure',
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
    rule: 'a HEAD does not renew an outdated page',
    release: '0.11.0',
    frameworks: ['hono'],
    kind: 'content',
    config: PUBLIC_PAGE,
    steps: [get('gil'), { do: 'change' }, EXPIRE, [{ who: 'hal', how: 'head' }], get('gil')],
  },
  {
    rule: 'a repeat does not stall the requests that hold the connections of a pool',
    release: '0.11.0',
    frameworks: BOTH,
    kind: 'stall',
    config: { ...PUBLIC_PAGE, etag: BEFORE, pool: { ...BEFORE, size: 2 } },
    steps: [get('gil'), PURGE, [...revalidate('gil'), ...get('ada'), ...get('bob'), ...get('hal')]],
  },
  ...[
    ['the 304 of ETag middleware', { etag: { place: 'after' } }],
    ["the handler's own 304", { hasOwnEtag: true }],
  ].map(([name, source]) => ({
    rule: `a refresh token is not used again after ${name}`,
    release: '0.11.0',
    frameworks: BOTH,
    kind: 'token',
    config: { ...PUBLIC_PAGE, rotation: { ...BEFORE, when: 'late' }, ...source },
    steps: [signIn('ada'), get('ada'), EXPIRE, PURGE, revalidate('ada')],
  })),
];
