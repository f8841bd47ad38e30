/** The strategy `HttpSemantics`, which follows RFC 9111. The rules make all decisions. */

import { within } from '../../base/waiting.js';
import { COOKIES, fieldOf, variesUnseen, type CacheStatusParts } from '../rules/fields.js';
import type { Plan } from '../rules/rules.js';
import type { StoredRecord } from '../storage/record.js';
import { requestTime } from '../storage/removal.js';
import type { Exchange } from './exchange.js';
import { bypass, refresh, takeTurn, type Flow } from './flows.js';
import type { Answer } from './network.js';
import { gatewayTimeout, passOn, serve, type StatusParts } from './serve.js';
import { store, storeQuietly } from './storing.js';

/** Error statuses instead of which a stale response may be served (RFC 5861, 4). */
const ERRORS = [500, 502, 503, 504];

/** Parameters for `Cache-Status` without the name of the cache. */
type Parts = Omit<CacheStatusParts, 'cache'>;

/** A stored response with its plan. */
interface Found {
  readonly record: StoredRecord;
  readonly plan: Plan;
}

/** Answers a request by the rules of the standard. */
export const httpSemantics: Flow = async (exchange) => {
  const { method, cache } = exchange.request;
  if (method === 'POST') {
    return post(exchange);
  }
  if (method !== 'GET' && method !== 'HEAD') {
    return bypass(exchange, 'method');
  }
  if (cache === 'no-store') {
    return bypass(exchange, 'bypass');
  }
  const ready = await fromCache(exchange);
  if (ready !== undefined) {
    return ready;
  }
  const turn = await takeTurn(exchange);
  try {
    if (turn?.hasWaited === true) {
      const collapsed = await fromCache(exchange);
      if (collapsed !== undefined) {
        turn.leave();
        return collapsed;
      }
    }
    return await fromOrigin(exchange, turn);
  } catch (error) {
    turn?.leave();
    throw error;
  }
};

/**
 * Passes on a POST request. Its response may answer later GET requests if it allows that (RFC 9110,
 * 9.3.3).
 */
async function post(exchange: Exchange): Promise<Response> {
  const asked = await exchange.ask();
  await exchange.forgetOutdated(asked);
  // The response is newer than the removal that the request has caused.
  const answer = { ...asked, askedAt: requestTime() };
  const { storable } = exchange.rules.storable(exchange.head, answer, exchange.now());
  return storable
    ? store(exchange, answer, { fwd: 'method' })
    : passOn(exchange, answer, answer.body, { fwd: 'method' });
}

/** Resolves with the stored response for the request, and what to do with it. */
async function find(exchange: Exchange): Promise<Found | undefined> {
  const record = await exchange.lookup();
  if (record === undefined) {
    return undefined;
  }
  return { record, plan: exchange.rules.plan(exchange.head, record, exchange.now()) };
}

/** Resolves with a response if none of the network is needed, else with `undefined`. */
async function fromCache(exchange: Exchange): Promise<Response | undefined> {
  const { cache } = exchange.request;
  const found = await find(exchange);
  const isForced = cache === 'force-cache' && found !== undefined && !variesUnseen(found.record);
  if (found !== undefined && (isForced || cache === 'only-if-cached')) {
    return serveFound(exchange, found, found.plan.reason);
  }
  if (found === undefined) {
    const isBound =
      cache === 'only-if-cached' ||
      /only-if-cached/i.test(fieldOf(exchange.head.headers, 'cache-control') ?? '');
    return isBound ? gatewayTimeout(exchange, 'only-if-cached, and it is not stored') : undefined;
  }
  const { record, plan } = found;
  if (plan.verdict === 'only-if-cached') {
    return gatewayTimeout(exchange, plan.reason);
  }
  if (plan.verdict === 'fresh') {
    return serveFound(exchange, found, plan.reason);
  }
  if (plan.verdict !== 'stale-while-revalidate') {
    return undefined;
  }
  const served = await serveFound(exchange, found, plan.reason);
  if (served !== undefined) {
    refresh(exchange, async () => {
      const answer = await exchange.ask(plan.conditional);
      if (plan.mayServeOnError && ERRORS.includes(answer.status)) {
        await answer.body?.cancel();
        return undefined;
      }
      const isNews = answer.status !== 304 || (await freshen(exchange, record, answer)) === record;
      return isNews ? answer : undefined;
    });
  }
  return served;
}

function serveFound(
  exchange: Exchange,
  { record, plan }: Found,
  reason: string,
): Promise<Response | undefined> {
  const ttlMs = plan.lifetimeMs - plan.ageMs;
  return serve(exchange, record, { ttlMs, isStale: ttlMs <= 0, reason });
}

/** Asks the origin, with conditional fields if a response is stored. */
async function fromOrigin(
  exchange: Exchange,
  turn: Awaited<ReturnType<typeof takeTurn>>,
): Promise<Response> {
  const found = await find(exchange);
  // Determined now, because others may store something meanwhile.
  const fwd = forwarded(exchange, found);
  const isReload = exchange.request.cache === 'reload';
  const conditional = isReload ? '' : (found?.plan.conditional ?? '');
  const mayStandIn = found?.plan.mayServeDisconnected === true && !isReload;
  if (mayStandIn && turn?.hasWaited === true && exchange.timeLeftMs() === 0) {
    // Another request has used up the time and is still in progress.
    const stale = await standIn(exchange, found);
    if (stale !== undefined) {
      turn.leave();
      return stale;
    }
  }
  const asking = exchange.ask(conditional, mayStandIn && exchange.timeoutMs !== Infinity);
  let answer: Answer | undefined;
  try {
    answer = await within(mayStandIn ? exchange.timeLeftMs() : Infinity, asking);
  } catch (error) {
    const stale = found?.plan.mayServeDisconnected ? await standIn(exchange, found) : undefined;
    if (stale === undefined || exchange.request.signal.aborted) {
      throw error;
    }
    turn?.leave();
    return stale;
  }
  if (answer === undefined) {
    const stale = await standIn(exchange, found!);
    turn?.leave();
    if (stale !== undefined) {
      exchange.background(asking.then((late) => settle(exchange, found, fwd, late)));
      return stale;
    }
    answer = await asking;
  }
  return conclude(exchange, found, fwd, answer, turn);
}

/** Returns the response to the client after the origin has answered. */
async function conclude(
  exchange: Exchange,
  found: Found | undefined,
  fwd: Parts,
  answer: Answer,
  turn: Awaited<ReturnType<typeof takeTurn>>,
): Promise<Response> {
  const { status } = answer;
  if (found !== undefined && status === 304 && exchange.rules.selects304(found.record, answer)) {
    const record = await freshen(exchange, found.record, answer);
    turn?.leave();
    const own = answer.headers.match(COOKIES)?.join('');
    const said: StatusParts = { hit: false, fwd: fwd.fwd!, fwdStatus: 304, stored: true, own };
    const served = await serve(exchange, record, { ...said, reason: 'the origin confirmed it' });
    // The body was removed meanwhile, so the whole response is requested again.
    return served ?? store(exchange, await exchange.ask(), fwd);
  }
  if (status === 304 && found !== undefined && found.plan.conditional !== '') {
    const isOfClient = fieldOf(exchange.head.headers, 'if-none-match') !== undefined;
    if (!isOfClient) {
      return store(exchange, await exchange.ask(), fwd, turn);
    }
  }
  if (found?.plan.mayServeOnError === true && ERRORS.includes(status)) {
    const stale = await standIn(exchange, found, status);
    if (stale !== undefined) {
      await answer.body?.cancel();
      turn?.leave();
      return stale;
    }
  }
  if (exchange.request.method === 'HEAD' && found !== undefined) {
    await learnFromHead(exchange, found.record, answer);
  }
  return store(exchange, answer, fwd, turn);
}

/** Processes a late response of the origin, which no client gets. */
async function settle(
  exchange: Exchange,
  found: Found | undefined,
  fwd: Parts,
  answer: Answer,
): Promise<void> {
  const { status } = answer;
  if (status !== 304 && !ERRORS.includes(status) && exchange.request.method === 'GET') {
    return storeQuietly(exchange, answer);
  }
  const late = await conclude(exchange, found, fwd, answer, undefined);
  // The stream for the store only continues if this one is read.
  await late.arrayBuffer();
}

/** Serves a stale response after a failure, unless it is older than `maxAgeSeconds`. */
async function standIn(
  exchange: Exchange,
  { record, plan }: Found,
  fwdStatus?: number,
): Promise<Response | undefined> {
  if (exchange.now() - record.receivedAt > exchange.config.maxAgeMs) {
    return undefined;
  }
  const failed = fwdStatus === undefined ? 'the network failed' : `the origin said ${fwdStatus}`;
  return serve(exchange, record, {
    ttlMs: plan.lifetimeMs - plan.ageMs,
    isStale: true,
    reason: failed,
    detail: failed,
  });
}

/** Updates the head of a stored response after a 304 (RFC 9111, 4.3.4). */
async function freshen(
  exchange: Exchange,
  record: StoredRecord,
  answer: Answer,
): Promise<StoredRecord> {
  if (!exchange.rules.selects304(record, answer)) {
    return record;
  }
  exchange.emit('revalidated', 'the origin confirmed it');
  return update(exchange, record, answer);
}

async function update(
  exchange: Exchange,
  record: StoredRecord,
  answer: Answer,
): Promise<StoredRecord> {
  const { requestedAt, receivedAt } = answer;
  const headers = exchange.withoutOwn(exchange.rules.freshen(record, answer));
  const head = { headers, requestedAt, receivedAt };
  const updated = { ...record, ...head };
  // In a shared cache, fields for one user are not stored.
  return exchange.rules.storable(exchange.head, updated, exchange.now()).isOfUser
    ? updated
    : exchange.bucket.freshen(record, head);
}

/** Updates or removes the stored response to GET after a response to HEAD (RFC 9111, 4.3.5). */
async function learnFromHead(
  exchange: Exchange,
  record: StoredRecord,
  answer: Answer,
): Promise<void> {
  const verdict = exchange.rules.head(record, answer);
  if (verdict === 'update') {
    await update(exchange, record, answer);
  } else if (verdict === 'invalidate') {
    await exchange.bucket.remove([record]);
  }
}

/** Returns the reason for asking the origin, as in RFC 9211. */
function forwarded(exchange: Exchange, found: Found | undefined): Parts {
  if (found !== undefined) {
    return { fwd: found.plan.ageMs < found.plan.lifetimeMs ? 'request' : 'stale' };
  }
  const fitting = exchange.variants();
  if (fitting.some(({ part }) => part !== undefined)) {
    return { fwd: 'partial' };
  }
  return {
    fwd: exchange.bucket.count(exchange.key) > fitting.length ? 'vary-miss' : 'uri-miss',
  };
}
