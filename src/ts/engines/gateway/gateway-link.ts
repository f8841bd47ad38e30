/**
 * Sends commands to a gateway over one WebSocket, which is opened with the first command and again
 * when it was lost; to the next gateway, if there are several and one does not answer.
 *
 * A connection is used once the gateway has said which engine it has. While changes are watched, it
 * is kept open and pinged.
 */

import { onAbort, within } from '../../base/waiting.js';
import { connectionError } from '../../cluster/links/cluster-errors.js';
import { setIdleTimer } from '../../base/clock.js';
import type { WebSocketConstructor } from '../../base/web-socket.js';
import { CacheError } from '../../base/errors.js';
import type { EngineServer } from '../engine-store.js';
import { meanOf } from '../opening.js';
import { Connection } from './connection.js';
import { checkEngine, errorOf } from './refusal.js';
import { HELLO, ErrorReply, type Reply, type Argument } from './resp.js';
import type { GatewayTransport, GatewayAddress, Token } from './gateway-store.js';

/** The shortest and the longest pause between attempts to connect. */
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 5000;
/** How often a watched connection is pinged, and how long a reply may take. */
const ASK_MS = 15_000;
const PATIENCE_MS = 5000;

/** The connection to one of several gateways. */
export class GatewayLink implements GatewayTransport {
  /** The first one is in use, or tried next. */
  readonly #addresses: GatewayAddress[];
  readonly #WebSocket: WebSocketConstructor;
  #token: Token;
  #connection: Connection | undefined;
  #opening: Promise<Connection> | undefined;
  #failures = 0;
  #nextAt = 0;
  #rttMs = 0;
  #isClosed = false;
  #clearTimer: (() => void) | undefined;
  #watch: { tell: (parts: readonly Reply[]) => void; lost: () => void } | undefined;

  constructor(addresses: readonly GatewayAddress[], WebSocket: WebSocketConstructor, token: Token) {
    this.#addresses = [...addresses];
    this.#WebSocket = WebSocket;
    this.#token = token;
  }

  takeToken(token: Token): void {
    this.#token = token ?? this.#token;
  }

  async ask(args: readonly Argument[], signal: AbortSignal): Promise<Reply> {
    const connection = await this.open(signal);
    const start = performance.now();
    const stop = onAbort(signal, () => {
      // Nothing has arrived since: the connection may be dead.
      if (connection.heardAt < start) {
        connection.end(connectionError('the gateway does not answer'));
      }
    });
    try {
      const answer = await connection.ask(args, signal);
      this.#measure(performance.now() - start);
      return answer;
    } finally {
      stop();
    }
  }

  /** Resolves with an open connection. */
  async open(signal?: AbortSignal): Promise<Connection> {
    if (this.#isClosed) {
      throw connectionError('the engine is closed');
    }
    if (this.#connection !== undefined) {
      return this.#connection;
    }
    this.#opening ??= this.#connect().finally(() => {
      this.#opening = undefined;
    });
    signal?.throwIfAborted();
    return this.#opening;
  }

  async watch(tell: (parts: readonly Reply[]) => void, lost: () => void): Promise<() => void> {
    this.#watch = { tell, lost };
    try {
      await this.#startWatch(await this.open());
    } catch (error) {
      this.#watch = undefined;
      throw error;
    }
    return () => {
      this.#watch = undefined;
      this.#clearTimer?.();
    };
  }

  server(): EngineServer {
    const isUp = this.#connection !== undefined;
    const state = isUp ? 'up' : this.#failures > 0 ? 'down' : 'suspect';
    return { id: this.#addresses[0]!.id, state, rttMs: this.#rttMs };
  }

  close(): void {
    this.#isClosed = true;
    this.#watch = undefined;
    this.#clearTimer?.();
    this.#connection?.end(connectionError('the engine is closed'));
  }

  async #connect(): Promise<Connection> {
    const waitMs = this.#nextAt - performance.now();
    if (waitMs > 0) {
      await new Promise((resolve) => {
        setTimeout(resolve, waitMs);
      });
    }
    let connection: Connection;
    try {
      connection = await this.#connectToAny();
    } catch (error) {
      this.#failures++;
      const most = Math.min(PAUSE_MAX_MS, PAUSE_MIN_MS * 2 ** this.#failures);
      this.#nextAt = performance.now() + PAUSE_MIN_MS + Math.random() * (most - PAUSE_MIN_MS);
      throw error instanceof CacheError
        ? error
        : connectionError('no connection to the gateway', error);
    }
    if (this.#isClosed) {
      connection.end(connectionError('the engine is closed'));
      throw connectionError('the engine is closed');
    }
    this.#failures = 0;
    this.#connection = connection;
    connection.onEnd = () => {
      this.#connection = undefined;
      this.#watch?.lost();
      this.#watchAgain();
    };
    return connection;
  }

  /** Tries each gateway once; rejects with the error of the last. */
  async #connectToAny(): Promise<Connection> {
    for (let left = this.#addresses.length - 1; ; left--) {
      let connection: Connection | undefined;
      try {
        const token = typeof this.#token === 'function' ? await this.#token() : this.#token;
        connection = await Connection.open(this.#addresses[0]!.url, token, this.#WebSocket);
        await this.#greet(connection);
        return connection;
      } catch (error) {
        connection?.end(connectionError('the connection is given up'));
        this.#addresses.push(this.#addresses.shift()!);
        if (left === 0 || this.#isClosed) {
          throw error;
        }
      }
    }
  }

  /** Checks that there is an engine behind the connection. */
  async #greet(connection: Connection): Promise<void> {
    const start = performance.now();
    const reply = await prompt(connection, connection.ask(HELLO));
    this.#measure(performance.now() - start);
    checkEngine(reply);
  }

  async #startWatch(connection: Connection): Promise<void> {
    connection.onPush = (parts) => this.#watch?.tell(parts);
    const reply = await prompt(connection, connection.ask(['TC.WATCH', 'ON']));
    if (reply instanceof ErrorReply) {
      throw errorOf(reply);
    }
    // Changes from before the watch were not reported.
    this.#watch?.lost();
    this.#look(connection);
  }

  /** Pings the connection when it has been silent for a while. */
  #look(connection: Connection): void {
    this.#clearTimer?.();
    this.#clearTimer = setIdleTimer(() => {
      if (this.#connection !== connection || this.#watch === undefined) {
        return;
      }
      if (performance.now() - connection.heardAt < ASK_MS) {
        this.#look(connection);
        return;
      }
      prompt(connection, connection.ask(['PING'])).then(
        () => {
          this.#look(connection);
        },
        () => undefined,
      );
    }, ASK_MS);
  }

  /** Opens another connection and watches there. */
  #watchAgain(): void {
    this.#clearTimer?.();
    if (this.#watch === undefined || this.#isClosed) {
      return;
    }
    this.#clearTimer = setIdleTimer(() => {
      this.open()
        .then((connection) => this.#startWatch(connection))
        .catch(() => {
          this.#watchAgain();
        });
    }, PAUSE_MIN_MS);
  }

  #measure(tookMs: number): void {
    this.#rttMs = meanOf(this.#rttMs, tookMs);
  }
}

/** Settles as the reply does; if it takes too long, the connection is closed. */
function prompt(connection: Connection, reply: Promise<Reply>): Promise<Reply> {
  return within(PATIENCE_MS, reply, () => {
    const error = connectionError('the gateway does not answer');
    connection.end(error);
    throw error;
  });
}
