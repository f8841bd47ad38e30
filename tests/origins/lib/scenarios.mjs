/**
 * The scenarios, each a sequence of requests for one file and changes to it.
 *
 * - `steps` names requests (`requests.mjs`) and events (`play.mjs`).
 * - `cacheControl` replaces the origin's header. A second value is for all but the first response.
 * - `hasNoValidators` removes the origin's `ETag` and `Last-Modified`.
 * - `options` are passed to `HttpSemantics`.
 * - `origins` limits the scenario to some origins.
 * - `countsRequests` counts each request after the second as a download, too.
 * - `beatsControls` means that both controls give an outdated answer, and Tidecache must not.
 *
 * No result depends on the machine's speed. A lifetime is either too long to end during a test, or
 * one second, and then the step `expire` comes before the next request that could use it.
 */

const NO_CACHE = ['no-cache'];
const LONG = 'max-age=86400';
const SHORT = 'max-age=1';
const SHORT_THEN_STALE = `${SHORT}, stale-while-revalidate=86400`;

export const SCENARIOS = {
  poll: { steps: 'get get get' },
  'poll with no-cache': { cacheControl: NO_CACHE, steps: 'get get get' },
  change: { steps: 'get change get get' },
  'change with no-cache': { cacheControl: NO_CACHE, steps: 'get change get get' },
  'change within a second': { cacheControl: NO_CACHE, steps: 'get changeAtOnce get get' },
  rollback: { cacheControl: NO_CACHE, steps: 'get rollBack get get' },
  deletion: { cacheControl: NO_CACHE, steps: 'get remove get change get' },
  restart: { cacheControl: NO_CACHE, steps: 'get restart get get' },
  HEAD: { cacheControl: NO_CACHE, steps: 'get head get change head get' },
  'HEAD without a validator': {
    cacheControl: [SHORT, LONG],
    hasNoValidators: true,
    steps: 'get change expire head get',
  },
  // Only an API can send one body with two statuses.
  'a 404 with the body of the 200': {
    origins: ['Express JSON', 'Express behind nginx', 'Hono', 'Koa', 'Fastify JSON'],
    steps: 'hide get publish get get',
  },

  expiry: { cacheControl: [SHORT, LONG], steps: 'get expire get get get', countsRequests: true },
  'refresh in the background': {
    cacheControl: [SHORT_THEN_STALE, LONG],
    steps: 'get expire getStale get get',
    countsRequests: true,
  },
  'rollback in the background': {
    cacheControl: [SHORT_THEN_STALE, LONG],
    steps: 'get rollBack expire getStale get',
  },
  // These origins send `Last-Modified` and no lifetime, so the controls' heuristic gives 36 days.
  defaultTtl: {
    options: { defaultTtl: '1s' },
    origins: ['nginx', 'Apache'],
    steps: 'get change expire get',
    beatsControls: true,
  },

  range: { cacheControl: NO_CACHE, steps: 'get range get range change range get' },
  'range of a fresh file': { cacheControl: [LONG], steps: 'get range ifRange get' },
  'If-Range': { cacheControl: NO_CACHE, steps: 'get ifRange change ifRange get' },
  'refused range': { cacheControl: [LONG], steps: 'rangePastEnd get rangePastEnd get' },
  'refused precondition': { cacheControl: [LONG], steps: 'ifMatchOther get ifMatchOther get' },

  redirect: { cacheControl: NO_CACHE, steps: 'moveToFolder get get get change get' },
  'move to a folder': { cacheControl: NO_CACHE, steps: 'get moveToFolder get get' },
  'move to another origin': { cacheControl: NO_CACHE, steps: 'get moveToCdn change get get' },

  "caller's ETag": { cacheControl: NO_CACHE, steps: 'get ifNoneMatch get change ifNoneMatch get' },
  "caller's outdated ETag": {
    cacheControl: [SHORT],
    steps: 'get change reload expire ifNoneMatch',
  },
  "caller's date": {
    cacheControl: NO_CACHE,
    steps: 'get ifModifiedSince change ifModifiedSince get',
  },
  'cache mode no-cache': { cacheControl: [LONG], steps: 'get noCache noCache change noCache get' },
  'other cache modes': { cacheControl: [LONG], steps: 'get forceCache change noStore reload get' },
};

/** Returns the URL path under which a scenario's files are served. */
export const folderOf = (scenario) => `/${scenario.replaceAll(/\W+/g, '-')}/`;
