/**
 * Reports the changes of a bucket in order, through a JetStream consumer that gets only headers.
 *
 * A plain subscription would report a change before the stream has stored it, so that a read could
 * still get the old value and keep it. The numbers of the deliveries and heartbeats show when
 * messages were lost; then any key may have changed.
 */

import { outsideRequest } from '../../../base/platform.js';
import { createInbox } from '@nats-io/nats-core';

import { pause } from '../../../base/waiting.js';
import { HEARTBEAT_MS, INACTIVE_MS, NO_STREAM } from '../../../wasm/numbers/nats.js';
import { engineClosed, remedyOf, watchRefused } from '../opening.js';
import type { ChangeListener, RefusalListener } from '../store.js';
import type { NatsMessage } from './client.js';
import { refusal, type NatsLink } from './link.js';

const NANOSECONDS = 1e6;

/** The status of heartbeats and of flow control. */
const STATUS = 100;

const REMEDY = 'let its NATS user create a consumer of the bucket, within the limit of consumers';

/** Reports changes from when {@link NatsWatch.begin} resolves until {@link NatsWatch.end}. */
export class NatsWatch {
  readonly #link: NatsLink;
  readonly #ended = new AbortController();
  #subscription: { unsubscribe(): void } | undefined;
  #consumer = '';
  #delivered = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #listener: ChangeListener | undefined;
  #onRefusal: RefusalListener | undefined;
  /** Whether a consumer is delivering; `false` while one is being created. */
  #isRunning = false;

  constructor(link: NatsLink) {
    this.#link = link;
  }

  /** Stops watching permanently. */
  end(): void {
    this.#listener = undefined;
    this.#ended.abort(engineClosed());
    this.#deleteConsumer();
  }

  /** Reports that any key may have changed. */
  invalidateAll(): void {
    this.#listener?.(undefined);
  }

  /** Replaces the consumer, after the connection or a message was lost. */
  async restart(): Promise<void> {
    if (this.#isRunning) {
      this.#isRunning = false;
      this.invalidateAll();
      while (this.#listener !== undefined && !this.#isRunning) {
        try {
          await this.begin(this.#listener, this.#onRefusal);
        } catch (error) {
          if (remedyOf(error) !== undefined) {
            this.#onRefusal?.(error);
            break;
          }
          await pause(1000 * Math.random());
        }
      }
      // Changes in between were not reported.
      this.invalidateAll();
    }
  }

  /** Creates the consumer; rejects if the server refuses. */
  async begin(listener: ChangeListener, onRefusal?: RefusalListener): Promise<void> {
    const { signal } = this.#ended;
    signal.throwIfAborted();
    this.#deleteConsumer();
    this.#listener = listener;
    this.#onRefusal = onRefusal;
    const { stream, keys } = this.#link.subjects;
    const inbox = createInbox();
    this.#delivered = 0;
    this.#subscription = this.#link.connection.subscribe(inbox, {
      callback: (error, message) => {
        if (error === null) {
          this.#take(message);
        }
      },
    });
    const config = {
      deliver_subject: inbox,
      deliver_policy: 'new',
      ack_policy: 'none',
      filter_subject: keys,
      headers_only: true,
      flow_control: true,
      idle_heartbeat: HEARTBEAT_MS * NANOSECONDS,
      inactive_threshold: INACTIVE_MS * NANOSECONDS,
      mem_storage: true,
      num_replicas: 1,
    };
    const body = { stream_name: stream, config };
    const made = await this.#link
      .api<{ name: string }>(`CONSUMER.CREATE.${stream}`, body, signal)
      .catch((error: unknown) => {
        throw isDenied(error) ? watchRefused(error as Error, REMEDY) : error;
      });
    if (made.error !== undefined) {
      const error = refusal(`to report changes of ${stream}`, made);
      // A lost bucket is created again.
      throw made.error.err_code === NO_STREAM ? error : watchRefused(error, REMEDY);
    }
    this.#consumer = made.name;
    this.#isRunning = true;
    this.#expectHeartbeat();
  }

  /** Deletes the consumer. If the server is not reached, the consumer expires there. */
  #deleteConsumer(): void {
    clearTimeout(this.#timer);
    this.#subscription?.unsubscribe();
    const { connection } = this.#link;
    if (this.#consumer !== '' && !connection.isClosed()) {
      const name = `$JS.API.CONSUMER.DELETE.${this.#link.subjects.stream}.${this.#consumer}`;
      this.#consumer = '';
      connection.publish(name);
    }
  }

  /** Restarts the timer that detects missing heartbeats. */
  #expectHeartbeat(): void {
    clearTimeout(this.#timer);
    this.#timer = outsideRequest(() =>
      setTimeout(() => void this.restart(), 2 * HEARTBEAT_MS + HEARTBEAT_MS / 2),
    );
  }

  #take(message: NatsMessage): void {
    if (message.headers?.code === STATUS) {
      this.#takeStatus(message);
      return;
    }
    this.#expectHeartbeat();
    if (numberOf(message) !== ++this.#delivered) {
      void this.restart();
      return;
    }
    // The subject of a `clear` maps to `undefined`, which invalidates all keys.
    this.#listener?.(this.#link.subjects.keyOf(message.subject));
  }

  #takeStatus(message: NatsMessage): void {
    this.#expectHeartbeat();
    const stalled = message.headers?.get('Nats-Consumer-Stalled');
    if (stalled) {
      this.#link.connection.publish(stalled);
    }
    if (message.reply) {
      message.respond();
      return;
    }
    const last = message.headers?.get('Nats-Last-Consumer');
    if (last && Number(last) !== this.#delivered) {
      void this.restart();
    }
  }
}

/** Whether a request has failed for lack of a permission. */
function isDenied(error: unknown): boolean {
  return /permissions violation/i.test(String(error));
}

/** Returns a message's consumer sequence. Longer reply subjects add a domain and an account. */
function numberOf({ reply = '' }: NatsMessage): number {
  const tokens = reply.split('.');
  return Number(tokens[tokens.length > 9 ? 8 : 6]);
}
