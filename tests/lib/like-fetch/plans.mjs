/** Draws what a caller sends, how the origin replies, and what the caller does with the reply. */
import { Random } from '../random.mjs';

/** The replies of `origin.mjs` that a cache can store whole. */
const WHOLE = ['small', 'small', 'small', 'large', 'empty', 'chunked', 'gzip', 'cookies'];
/** The replies that end only by an abort or a cancellation. */
export const ENDLESS = ['stalled', 'endless', 'events'];
const OTHERS = ['badGzip', 'cut', 'silent', 'reset', '204', '304', '404', '500', '999'];
/** The replies that a handler cannot forward as it gets them from `fetch`. */
const NOT_FOR_PROXIES = ['gzip', 'badGzip', '999'];

/** The ways in which `caller.mjs` reads a whole body, and in which it leaves one unread. */
const READS = ['text', 'text', 'buffer', 'blob', 'iterate', 'twice', 'clone', 'tee', 'byob'];
export const LEAVES = ['cancel', 'partial', 'drop'];

const BODIES = 'none string bytes buffer blob params form stream nodeStream'.split(' ');
const METHODS = ['GET', 'GET', 'GET', 'GET', 'GET', 'HEAD', 'POST', 'POST', 'PUT', 'DELETE'];
const EXTRAS = ['', '', '', 'noStore', 'reload', 'referrer', 'authorization'];

/**
 * What the cache has stored before the call, and the strategies for which that applies.
 *
 * - `fresh`: the same reply, so the call is a hit.
 * - `confirmed`: the same reply, which the origin confirms with a 304.
 * - `outdated`: another reply, which the origin replaces.
 * - `refreshed`: another reply. An earlier caller has got that one, and has aborted afterwards.
 * - `stale`: another reply in its stale window. Only in an app, where the call refreshes it.
 */
const HISTORIES = {
  none: ['default', 'default', 'default', 'cacheFirst', 'timed', 'options', 'swr'],
  fresh: ['default', 'cacheFirst', 'options'],
  confirmed: ['default', 'options'],
  outdated: ['default', 'options'],
  refreshed: ['default', 'swr'],
  stale: ['default'],
};

/** An app revalidates nothing, and refreshes nothing in the background. */
const OF_PROXIES = ['none', 'fresh', 'stale'];

/** Whether the cache answers without the origin. */
export const isHit = ({ history }) => history === 'fresh' || history === 'refreshed';

/** Whether the caller's body comes from the cache. A 304 would fail a checksum. */
export const isFromCache = (plan) =>
  isHit(plan) || (plan.history === 'confirmed' && !plan.integrity);

/** Whether the caller may drop its response unread, also because it gets no BYOB reader. */
export const isLeftToCollector = ({ read, abort }) => abort === '' && /^(drop|byob)$/.test(read);

/** Returns the plan of a seed. `kind` is `full`, `lite`, or `proxy` for an app in between. */
export function planOf(seed, kind) {
  const random = new Random(seed);
  const histories = Object.keys(HISTORIES).filter((one) => strategiesOf(one, kind).length > 0);
  const history = random.happens(0.6) ? 'none' : random.pick(histories);
  const plan = {
    kind,
    history,
    strategy: random.pick(strategiesOf(history, kind)),
    ...drawRequest(random, history, kind),
    read: random.pick([...READS, ...LEAVES]),
    isLate: random.happens(0.5),
    hasOwnReason: random.happens(0.5),
  };
  const replies = isFromCache(plan) ? WHOLE : [...WHOLE, ...ENDLESS, ...OTHERS];
  plan.reply = random.pick(replies.filter((reply) => canReply(plan, reply, kind)));
  plan.abort = drawAbort(random, plan);
  plan.integrity = drawIntegrity(random, plan);
  plan.stream = drawStream(random, plan);
  return plan;
}

/** Returns whether the caller passes the `right` checksum, a `wrong` one, or none. */
function drawIntegrity(random, plan) {
  // Bun's `Request` drops the option.
  if (globalThis.Bun) return '';
  // With a checksum, `fetch` resolves only after the whole body.
  if (plan.kind === 'proxy' || plan.method !== 'GET' || !WHOLE.includes(plan.reply)) return '';
  // A stored response is not checked.
  return random.pick(['', '', 'right', isHit(plan) ? '' : 'wrong']);
}

/** Returns the kind of Node stream in which Fastify's handler sends the body, if any. */
function drawStream(random, plan) {
  if (plan.kind !== 'proxy' || plan.method !== 'GET' || !WHOLE.includes(plan.reply)) return '';
  return random.pick(['', 'flowing', 'flowsLater', plan.history === 'none' ? 'failing' : '']);
}

function strategiesOf(history, kind) {
  const needsStandard = (name) => name === 'default' || name === 'options';
  return HISTORIES[history].filter((name) => {
    if (kind === 'proxy') return name === 'default' && OF_PROXIES.includes(history);
    if (history === 'stale') return false;
    return kind === 'full' || !needsStandard(name);
  });
}

function drawRequest(random, history, kind) {
  const method = history === 'none' ? random.pick(METHODS) : 'GET';
  const isRedirected = history === 'none' && random.happens(0.3);
  const controls = {
    none: ['', 'no-store', 'max-age=3600', 'max-age=3600', 'no-cache'],
    fresh: ['max-age=3600'],
    confirmed: ['no-cache'],
    outdated: ['no-store', 'max-age=3600', 'no-cache'],
    refreshed: ['max-age=3600'],
    stale: ['no-store', 'max-age=3600', 'no-cache'],
  };
  const bodies = kind === 'proxy' ? ['none', 'string', 'bytes'] : BODIES;
  return {
    method,
    body: method === 'GET' || method === 'HEAD' ? 'none' : random.pick(bodies),
    control: random.pick(controls[history]),
    input: random.pick(['string', 'string', 'url', 'request', 'request and init']),
    to: isRedirected ? random.pick(['301', '303', '307', '308']) : '',
    redirect: random.pick(['follow', 'follow', 'follow', 'manual', 'error']),
    extra: history === 'none' ? random.pick(EXTRAS) : '',
    isChangedAfterCall: random.happens(0.3),
    hasDispatcher: random.happens(0.25),
  };
}

/** Leaves out the replies that make no sense, or for which `fetch` has more than one result. */
function canReply({ history, method, read, redirect }, reply, kind) {
  // No origin confirms a response with another one's `ETag`.
  if (history === 'outdated' && reply === '304') return false;
  // The stale reply would replace the error.
  if (history === 'stale' && (reply === '500' || reply === 'reset')) return false;
  // An app stores a reply with cookies only if it is `public`.
  if (kind === 'proxy' && history === 'fresh' && reply === 'cookies') return false;
  if (kind === 'proxy' && NOT_FOR_PROXIES.includes(reply)) return false;
  // In this mode Node's own `fetch` loses its signal in a collection, once the body has begun.
  if (redirect === 'error' && ENDLESS.includes(reply)) return false;
  // A response to HEAD is sent only when it has ended.
  if (method === 'HEAD') return !ENDLESS.includes(reply) && reply !== 'cut';
  // Such a body may fail before or after the caller has left it.
  return !(LEAVES.includes(read) && (reply === 'badGzip' || reply === 'cut'));
}

/** Returns when the caller aborts. It never does so after a body may have arrived whole. */
function drawAbort(random, { reply, read, to, redirect }) {
  if (random.happens(0.08)) return 'before';
  if (to !== '' && redirect !== 'follow') return '';
  if (reply === 'silent') return 'waiting';
  if (!ENDLESS.includes(reply)) return '';
  if (LEAVES.includes(read)) return random.pick(['', 'after']);
  return random.pick(['head', 'reading']);
}
