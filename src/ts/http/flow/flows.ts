/** The five strategies of Workbox. */

import { within } from '../../base/waiting.js';
import { variesUnseen } from '../rules/fields.js';
import { LANDED, type Turn } from './collapsing.js';
import type { Exchange } from './exchange.js';
import type { Answer } from './network.js';
import { isRead } from './responses.js';
import { gatewayTimeout, passOn, serve } from './serve.js';
import { mayAnswer, store, storeQuietly } from './storing.js';

/**
 * How long a request for a part waits for a response that is being stored. It is short, so that
 * seeking in a film does not wait for the rest; longer if the body only has to be written.
 */
const PART_WAIT_MS = 20;
const LANDING_WAIT_MS = 2_000;

/** Answers a request. */
export type Flow = (exchange: Exchange) => Promise<Response>;

/** Serves the stored response, else asks the network. */
export const cacheFirst: Flow = async (exchange) => {
  if (!isCacheable(exchange)) {
    return bypass(exchange, 'method');
  }
  return (await fromCache(exchange, undefined, true)) ?? (await fromNetwork(exchange));
};

/** Asks the network. If it fails or takes too long, serves the stored response. */
export const networkFirst: Flow = async (exchange) => {
  if (!isCacheable(exchange)) {
    return bypass(exchange, 'method');
  }
  const asking = exchange.ask('', exchange.timeoutMs !== Infinity);
  const answer = await within(exchange.timeLeftMs(), asking).catch((error: unknown) => ({ error }));
  if (answer !== undefined && !('error' in answer)) {
    return store(exchange, answer, { fwd: 'request' });
  }
  exchange.request.signal.throwIfAborted();
  const isLate = answer === undefined;
  const reason = isLate ? 'the network took too long' : 'the network failed';
  const stored = await fromCache(exchange, reason);
  if (stored === undefined) {
    return store(exchange, await asking, { fwd: 'request' });
  }
  if (isLate) {
    exchange.background(asking.then((late) => storeQuietly(exchange, late)));
  }
  return stored;
};

/** Serves the stored response and fetches a new one for the next time. */
export const staleWhileRevalidate: Flow = async (exchange) => {
  if (!isCacheable(exchange)) {
    return bypass(exchange, 'method');
  }
  const stored = await fromCache(exchange, undefined, true);
  if (stored === undefined) {
    return fromNetwork(exchange);
  }
  refresh(exchange, () => exchange.ask());
  return stored;
};

/** Asks the network. */
export const networkOnly: Flow = async (exchange) => {
  const { timeoutMs } = exchange;
  const asking = exchange.ask('', timeoutMs !== Infinity);
  const answer = await within(timeoutMs, asking);
  if (answer === undefined) {
    throw new DOMException(`the network took more than ${timeoutMs} ms`, 'TimeoutError');
  }
  await exchange.forgetOutdated(answer);
  return passOn(exchange, answer, answer.body, { fwd: 'bypass' });
};

/** Serves the stored response, else answers 504. */
export const cacheOnly: Flow = async (exchange) =>
  (isCacheable(exchange) ? await fromCache(exchange) : undefined) ??
  gatewayTimeout(exchange, 'CacheOnly, and it is not stored');

/**
 * Resolves with the stored response, if there is one. With `isFirst`, a response that may belong to
 * another user is not served before the network was asked.
 */
async function fromCache(
  exchange: Exchange,
  reason?: string,
  isFirst = false,
): Promise<Response | undefined> {
  const record = await exchange.lookup();
  const isServed = record !== undefined && !(isFirst && variesUnseen(record));
  return isServed ? serve(exchange, record, { reason }) : undefined;
}

/** Asks the network, with one request for all that want the same. */
async function fromNetwork(exchange: Exchange): Promise<Response> {
  const turn = await takeTurn(exchange);
  try {
    if (turn?.hasWaited === true) {
      const stored = await fromCache(exchange);
      if (stored !== undefined) {
        turn.leave();
        return stored;
      }
    }
    return store(exchange, await exchange.ask(), { fwd: 'uri-miss' }, turn);
  } catch (error) {
    turn?.leave();
    const stored = await fromCache(exchange, 'the network failed');
    if (stored === undefined || exchange.request.signal.aborted) {
      throw error;
    }
    return stored;
  }
}

/** Resolves with a turn; `undefined` if other requests could not use the response. */
export async function takeTurn(exchange: Exchange): Promise<Turn | undefined> {
  const { engine, bucket, key, flight, request } = exchange;
  if (engine.isUnstorable(key) || exchange.head.method !== 'GET') {
    return undefined;
  }
  const { landed, progress } = engine.flights.landing(flight) ?? {};
  const landing = landed?.then(() => LANDED);
  if (request.headers.has('range')) {
    const soon = landing && (await within(PART_WAIT_MS, landing));
    return soon ?? (progress?.isLanding === true ? within(LANDING_WAIT_MS, landing!) : undefined);
  }
  if (progress?.isLanding === true && !engine.flights.has(flight)) {
    // It is not served without asking, but its validator may save the body.
    return within(LANDING_WAIT_MS, landing!);
  }
  const turn = await engine.flights.enter(flight, {
    signal: request.signal,
    ms: exchange.timeLeftMs(),
    mayUse: (head) => mayAnswer(exchange, exchange.head, head),
  });
  if (turn.hasWaited) {
    engine.counts.coalesced += 1;
    await bucket.refresh();
  }
  return turn;
}

/** Fetches a new response in the background, unless another request does. */
export function refresh(exchange: Exchange, work: () => Promise<Answer | undefined>): void {
  const { engine, flight } = exchange;
  if (engine.flights.has(flight)) {
    return;
  }
  const run = async (): Promise<void> => {
    const turn = await engine.flights.enter(flight);
    try {
      if (!turn.hasWaited) {
        const answer = await work();
        await (answer && storeQuietly(exchange, answer));
      }
    } finally {
      turn.leave();
    }
  };
  exchange.background(run());
}

/** Passes on a request that the cache does not handle. */
export async function bypass(exchange: Exchange, fwd: 'bypass' | 'method'): Promise<Response> {
  const answer = await exchange.ask();
  await exchange.forgetOutdated(answer);
  return passOn(exchange, answer, answer.body, { fwd });
}

function isCacheable({ head }: Exchange): boolean {
  return isRead(head);
}
