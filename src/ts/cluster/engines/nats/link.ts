/**
 * Requests to JetStream over one connection. A stream without a leader, as for some seconds after a
 * server has died, does not reply: idempotent requests are repeated until the caller gives up,
 * other writes only if no server can have received them.
 *
 * A late reply may only be delayed by a slow connection, which a retry would congest further. So a
 * request counts as lost only when a probe, a small request that was sent later, has been answered.
 */

import { createInbox, headers, NoRespondersError } from '@nats-io/nats-core';

import { onAbort, pause, reasonOf } from '../../../base/waiting.js';
import { LEASE_MS } from '../../../wasm/numbers/engines.js';
import { CacheConnectionError, connectionError, finalError } from '../../links/errors.js';
import { meanOf } from '../opening.js';
import type { NatsConnection, NatsMessage, NatsRequestOptions } from './client.js';
import type { HeaderList, NatsSubjects } from './format.js';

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
  readonly headers?: HeaderList;
  /** Whether it is idempotent. */
  readonly mayRepeat?: boolean;
}

/** The request or its reply was lost. */
class LostError extends Error {}

/** The status while the stream has no leader. */
const UNAVAILABLE = 503;
/** Error codes of JetStream for a conditional write that has lost. */
export const WRONG_SEQUENCE: readonly number[] = [10071, 10164];
/** JetStream is not enabled: for the account, or at all. */
const NOT_ENABLED: readonly number[] = [10039, 10076];

/** How long the client waits for any reply. Callers usually give up earlier. */
export const REPLY_MS = 60_000;
/** The time without a reply before a probe is sent, and between probes. */
const PROBE_MS = 1000;
/** The same for a write that cannot be repeated. */
const WRITE_PROBE_MS = 10_000;

/** Sends requests over one connection. */
export class NatsLink {
  readonly connection: NatsConnection;
  readonly subjects: NatsSubjects;
  /** Whether it is connected. If not, the client would buffer requests and send them too late. */
  isUp = true;
  /** The reject functions of pending requests, called when the connection is lost. */
  readonly #underWay = new Set<(error: Error) => void>();
  /** The last probe, which late requests share. It resolves when it was answered. */
  #probe: { readonly atMs: number; readonly answered: Promise<void> } | undefined;
  /** Whether JetStream has answered before. If so, requests wait while it is unavailable. */
  hasJetStream = false;
  /** Sends the requests while the bucket is open. */
  inbox: NatsInbox | undefined;
  /** The smoothed round-trip time in milliseconds; 0 before the first reply. */
  rttMs = 0;
  #replyMs = REPLY_MS;

  constructor(connection: NatsConnection, subjects: NatsSubjects) {
    this.connection = connection;
    this.subjects = subjects;
  }

  /** To be called when the connection is lost. */
  disconnected(): void {
    this.isUp = false;
    for (const fail of this.#underWay) {
      fail(new LostError('the connection was lost'));
    }
  }

  /**
   * Closes the inbox. Running loads still release their leases. If the connection is closing, the
   * client never clears the timer of such a request, which keeps the process alive.
   */
  end(): void {
    this.inbox?.close();
    this.inbox = undefined;
    this.#replyMs = LEASE_MS;
  }

  /** Calls the API; an error is a reply too. */
  api<T>(name: string, body: object | undefined, signal: AbortSignal): Promise<ApiReply & T> {
    const payload = body === undefined ? '' : JSON.stringify(body);
    return this.ask(`$JS.API.${name}`, { payload, mayRepeat: true }, signal);
  }

  /** Sends a request that has one reply, in JSON. */
  ask<T>(subject: string, request: ApiRequest, signal: AbortSignal): Promise<ApiReply & T> {
    const mayRepeat = request.mayRepeat === true;
    return this.exchange(subject, mayRepeat, signal, async () => {
      const answer = (await this.#request(subject, request)).json() as ApiReply & T;
      const { error } = answer;
      if (error !== undefined && !this.hasJetStream && NOT_ENABLED.includes(error.err_code)) {
        throw unsuitable(`NATS says: ${error.description}; add jetstream: enabled to the account`);
      }
      return mayRepeat && error?.code === UNAVAILABLE ? undefined : answer;
    });
  }

  /** Calls `send` until it has a result, `signal` aborts, or a retry might be applied twice. */
  async exchange<T>(
    subject: string,
    mayRepeat: boolean,
    signal: AbortSignal,
    send: () => Promise<T | undefined>,
  ): Promise<T> {
    for (;;) {
      signal.throwIfAborted();
      if (this.connection.isClosed()) {
        throw finalError('the connection to NATS is closed');
      }
      try {
        const answer = this.isUp ? await this.#wait(send(), mayRepeat, signal) : undefined;
        if (answer !== undefined) {
          return answer;
        }
      } catch (error) {
        signal.throwIfAborted();
        this.#checkRepeatable(error as Error, subject, mayRepeat);
      }
      await pauseAtRandom();
    }
  }

  /** Throws unless the request that failed with `error` is to be sent again. */
  #checkRepeatable(error: Error, subject: string, mayRepeat: boolean): void {
    if (error instanceof CacheConnectionError) {
      throw error;
    }
    if (error instanceof NoRespondersError || error.cause instanceof NoRespondersError) {
      if (!this.hasJetStream && this.connection.info?.jetstream !== true) {
        throw unsuitable(
          'the NATS server has no JetStream and reaches none; add jetstream {} to its ' +
            'configuration, or default_js_domain to that of a leaf node',
        );
      }
    } else if (!(mayRepeat && (error instanceof LostError || isTimeout(error)))) {
      throw connectionError(`the request to NATS at ${subject} failed`, error);
    }
  }

  /** Settles as `reply` does, unless it is lost or `signal` aborts. */
  #wait<T>(reply: Promise<T>, mayRepeat: boolean, signal: AbortSignal): Promise<T> {
    const start = performance.now();
    return new Promise((resolve, reject) => {
      const end = (): void => {
        clearInterval(timer);
        stop();
        this.#underWay.delete(fail);
      };
      const fail = (error: Error): void => {
        end();
        reject(error);
      };
      const probe = (): void =>
        void this.#sendProbe().then(() => {
          fail(new LostError('the reply was lost'));
        });
      const timer = setInterval(probe, mayRepeat ? PROBE_MS : WRITE_PROBE_MS);
      const stop = onAbort(signal, () => {
        fail(reasonOf(signal));
      });
      this.#underWay.add(fail);
      reply.then((answer) => {
        end();
        this.rttMs = meanOf(this.rttMs, performance.now() - start);
        resolve(answer);
      }, fail);
    });
  }

  /** Resolves when the leader has answered a probe: all earlier replies have arrived by then. */
  #sendProbe(): Promise<void> {
    const atMs = performance.now();
    if (this.#probe === undefined || atMs - this.#probe.atMs > PROBE_MS / 2) {
      const { read, probe } = this.subjects;
      const payload = JSON.stringify({ last_by_subj: probe });
      const answered = new Promise<void>((resolve) => {
        // The pause lets replies that came just before reach their callers.
        const settle = (): void => void pauseAtRandom().then(resolve);
        this.#request(`$JS.API.${read}`, { payload }).then(settle, (error: unknown) => {
          if (!isTimeout(error as Error)) {
            settle();
          }
        });
      });
      this.#probe = { atMs, answered };
    }
    return this.#probe.answered;
  }

  #request(subject: string, request: ApiRequest): Promise<NatsMessage> {
    const options: NatsRequestOptions = { timeout: this.#replyMs };
    for (const [name, value] of request.headers ?? []) {
      (options.headers ??= headers()).set(name, value);
    }
    return (this.inbox ?? this.connection).request(subject, request.payload, options);
  }
}

function isTimeout(error: Error): boolean {
  return error.name === 'TimeoutError';
}

/** Returns the error for an error reply. */
export function refusal(what: string, { error }: ApiReply): CacheConnectionError {
  const { description, err_code: code } = error!;
  return connectionError(`NATS refused ${what}: ${description} (${code})`);
}

/** Returns the error for a server or bucket that cannot hold a cache. */
export function unsuitable(message: string): CacheConnectionError {
  return new CacheConnectionError('ERR_CACHE_UNSUPPORTED', message);
}

/** Waits for a random time before a retry, so that clients do not all retry at once. */
export function pauseAtRandom(): Promise<void> {
  return pause(50 + 100 * Math.random());
}

interface PendingRequest {
  readonly subject: string;
  readonly endsAt: number;
  readonly resolve: (reply: NatsMessage) => void;
  readonly reject: (error: Error) => void;
}

/** The status of the reply if the subject has no subscriber. */
const NO_RESPONDERS = 503;
const SWEEP_MS = 1000;

/**
 * Requests whose replies arrive on one subscription. The client's own `request` makes a timer and
 * up to three errors with stacks for each call, which cost as much as the rest of a read.
 */
export class NatsInbox {
  readonly #connection: NatsConnection;
  readonly #name: string;
  readonly #subscription: { unsubscribe(): void };
  /** By the subject of the reply. */
  readonly #pending = new Map<string, PendingRequest>();
  #count = 0;
  #sweptAt = 0;

  constructor(connection: NatsConnection) {
    const { options } = connection as { options?: { inboxPrefix?: string } };
    this.#connection = connection;
    this.#name = createInbox(options?.inboxPrefix);
    this.#subscription = connection.subscribe(`${this.#name}.*`, {
      callback: (error, reply) => {
        const request = error === null ? this.#pending.get(reply.subject) : undefined;
        if (request === undefined) {
          return;
        }
        this.#pending.delete(reply.subject);
        if (reply.headers?.code === NO_RESPONDERS) {
          request.reject(new NoRespondersError(request.subject));
        } else {
          request.resolve(reply);
        }
      },
    });
  }

  /** Like the client's `request`, but without timers: each call rejects expired requests. */
  request(
    subject: string,
    payload: Uint8Array | string | undefined,
    { timeout, headers }: NatsRequestOptions,
  ): Promise<NatsMessage> {
    const now = performance.now();
    if (now - this.#sweptAt > SWEEP_MS) {
      this.#sweptAt = now;
      for (const [reply, { endsAt, reject }] of this.#pending) {
        if (endsAt < now && this.#pending.delete(reply)) {
          reject(new DOMException('there is no reply', 'TimeoutError'));
        }
      }
    }
    return new Promise((resolve, reject) => {
      const reply = `${this.#name}.${this.#count++}`;
      this.#connection.publish(subject, payload, headers ? { reply, headers } : { reply });
      this.#pending.set(reply, { subject, endsAt: now + timeout, resolve, reject });
    });
  }

  /** Handles a connection error, which is how the server reports a denied request. */
  onError(error: Error & { readonly subject?: string }): void {
    for (const [reply, { subject, reject }] of this.#pending) {
      if (subject === error.subject && this.#pending.delete(reply)) {
        reject(error);
        return;
      }
    }
  }

  /** Ends the subscription. */
  close(): void {
    this.#subscription.unsubscribe();
  }
}
