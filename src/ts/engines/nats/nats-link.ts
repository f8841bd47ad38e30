/**
 * Requests to JetStream over one connection. A stream without a leader, as for some seconds after a
 * server has died, does not reply: idempotent requests are repeated until the caller gives up,
 * other writes only if no server can have received them.
 */

import { abortable } from '../../base/waiting.js';
import { headers, NoRespondersError } from '@nats-io/nats-core';

import type { CacheConnectionError } from '../../cluster/links/cluster-errors.js';
import { connectionError } from '../../cluster/links/cluster-errors.js';
import { meanOf } from '../opening.js';
import type { NatsConnection } from './nats-client.js';

/** A reply of JetStream, which may be an error. */
export interface ApiReply {
  readonly error?: {
    readonly code: number;
    readonly err_code: number;
    readonly description: string;
  };
}

/** A request to JetStream. */
interface ApiRequest {
  readonly payload?: Uint8Array | string;
  readonly headers?: readonly (readonly [string, string])[];
  /** Whether it is idempotent. */
  readonly mayRepeat?: boolean;
}

/** The connection was lost before the reply came. */
class ConnectionLostError extends Error {}

/** The status while the stream has no leader. */
const UNAVAILABLE = 503;
/** Error codes of JetStream that are no failures here. */
export const NO_MESSAGE = 10037;
export const NO_STREAM = 10059;
export const WRONG_SEQUENCE: readonly number[] = [10071, 10164];

/** Sends requests over one connection. */
export class NatsLink {
  readonly connection: NatsConnection;
  #isUp = true;
  /** Aborts the requests under way when the connection is lost: their answers are lost too. */
  #lost = new AbortController();
  /** The smoothed round-trip time in milliseconds; 0 before the first reply. */
  rttMs = 0;

  constructor(connection: NatsConnection) {
    this.connection = connection;
  }

  /** Whether it is connected. Otherwise the client would send requests when it is too late. */
  get isUp(): boolean {
    return this.#isUp;
  }

  /** To be set when the connection is lost or back. */
  set isUp(isUp: boolean) {
    this.#isUp = isUp;
    if (!isUp) {
      this.#lost.abort(new ConnectionLostError('the connection was lost'));
      this.#lost = new AbortController();
    }
  }

  /** Calls the API; an error is a reply too. */
  api<T>(name: string, body: object | undefined, signal: AbortSignal): Promise<ApiReply & T> {
    const payload = body === undefined ? '' : JSON.stringify(body);
    return this.ask(`$JS.API.${name}`, { payload, mayRepeat: true }, signal);
  }

  /** Asks until there is a reply, `signal` aborts, or a repetition might act twice. */
  async ask<T>(subject: string, request: ApiRequest, signal: AbortSignal): Promise<ApiReply & T> {
    for (;;) {
      signal.throwIfAborted();
      if (this.connection.isClosed()) {
        throw connectionError('the connection to NATS is closed');
      }
      try {
        const answer = this.isUp ? await this.#once<T>(subject, request) : undefined;
        if (answer !== undefined && !(request.mayRepeat && answer.error?.code === UNAVAILABLE)) {
          return answer;
        }
      } catch (error) {
        signal.throwIfAborted();
        const isUnheard = (error as Error).cause instanceof NoRespondersError;
        const isLate =
          request.mayRepeat &&
          (error instanceof ConnectionLostError || (error as Error).name === 'TimeoutError');
        if (!(isUnheard || isLate)) {
          throw connectionError(`NATS did not do what it was asked at ${subject}`, error);
        }
      }
      // Random, so that many clients do not repeat at once.
      await pause(50 + 100 * Math.random());
    }
  }

  async #once<T>(subject: string, request: ApiRequest): Promise<ApiReply & T> {
    const given = headers();
    for (const [name, value] of request.headers ?? []) {
      given.set(name, value);
    }
    const start = performance.now();
    const timeout = request.mayRepeat ? REPEAT_MS : WRITE_MS;
    const options = request.headers === undefined ? { timeout } : { timeout, headers: given };
    const message = await abortable(
      this.connection.request(subject, request.payload, options),
      this.#lost.signal,
    );
    this.rttMs = meanOf(this.rttMs, performance.now() - start);
    return message.json() as ApiReply & T;
  }
}

/** After this an idempotent request is repeated. */
const REPEAT_MS = 1000;
/** How long the reply to another write may take. */
const WRITE_MS = 10_000;

/** Returns the error for an error reply. */
export function refusal(what: string, { error }: ApiReply): CacheConnectionError {
  const { description, err_code: code } = error!;
  return connectionError(`NATS refused ${what}: ${description} (${code})`);
}

/** Waits. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}
