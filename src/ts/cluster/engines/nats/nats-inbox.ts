/**
 * Requests whose replies come by one subscription. The client's own `request` makes a timer and up
 * to three errors with stacks for each, which cost as much as all the rest of a read.
 */

import { createInbox, NoRespondersError } from '@nats-io/nats-core';

import type { NatsConnection, NatsMessage, NatsRequestOptions } from './nats-client.js';

interface PendingRequest {
  readonly subject: string;
  readonly endsAt: number;
  readonly resolve: (reply: NatsMessage) => void;
  readonly reject: (error: Error) => void;
}

/** The status of the reply if nobody listens. */
const NO_RESPONDERS = 503;
const SWEEP_MS = 1000;

/** The requests of one bucket. */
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
        if (request !== undefined && this.#pending.delete(reply.subject)) {
          if (reply.headers?.code === NO_RESPONDERS) {
            request.reject(new NoRespondersError(request.subject));
          } else {
            request.resolve(reply);
          }
        }
      },
    });
  }

  /** Does what the client's `request` does, but a request times out only at a later one. */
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

  /** Takes an error that the server has reported: it denies a request by that, not by a reply. */
  takeError(error: Error & { readonly subject?: string }): void {
    for (const [reply, { subject, reject }] of this.#pending) {
      if (subject === error.subject && this.#pending.delete(reply)) {
        reject(error);
        return;
      }
    }
  }

  /** Hears no more replies. */
  close(): void {
    this.#subscription.unsubscribe();
  }
}
