/**
 * One WebSocket to a gateway: the commands of a turn share a frame, replies come in their order.
 *
 * The token goes as a second subprotocol, as in `cluster/links/link-socket.ts`.
 */

import { joinBytes } from '../../cluster/links/bytes.js';
import { connectionError } from '../../cluster/links/cluster-errors.js';
import { base64url } from '../../base/base64url.js';
import type { WebSocketConstructor } from '../../base/web-socket.js';
import { busy, errorOf, lockedOut } from './refusal.js';
import {
  decodeAll,
  encodeCommand,
  FRAME_BYTES_MAX,
  Push,
  ErrorReply,
  type Reply,
  type Argument,
} from './resp.js';

/** The part of a WebSocket that is used here. */
interface Socket {
  binaryType: string;
  readonly bufferedAmount: number;
  onopen: (() => void) | null;
  onmessage: ((event: { readonly data: unknown }) => void) | null;
  onclose: ((event: { readonly message?: unknown; readonly code?: unknown }) => void) | null;
  onerror: ((event: { readonly message?: unknown; readonly code?: unknown }) => void) | null;
  send(frame: Uint8Array): void;
  close(): void;
}

/** A command that waits for its reply, or to be sent. */
interface PendingCommand {
  readonly resolve: (answer: Reply) => void;
  readonly reject: (error: Error) => void;
  readonly command: Uint8Array;
  /** Aborts when nobody waits for it any more. */
  readonly signal: AbortSignal | undefined;
}

/** How many commands may wait for replies, and how many bytes to be sent. */
const CALLS_MAX = 256;
const BUFFERED_MAX = 2 ** 20;
/** How many commands, and how many bytes of them, may wait until there is room. */
const WAITING_MAX = 10_000;
const WAITING_BYTES_MAX = 2 ** 26;
/** How long opening a connection may take. */
const HANDSHAKE_MS = 5000;

/** A connection that is open. */
export class Connection {
  readonly #socket: Socket;
  readonly #pending: PendingCommand[] = [];
  #waiting: PendingCommand[] = [];
  #waitingBytes = 0;
  #unsent: Uint8Array[] = [];
  #isOver = false;
  /** When the last message arrived, by `performance.now()`. */
  heardAt = performance.now();
  /** `onPush` is called with each push, `onEnd` once. */
  onPush: (parts: readonly Reply[]) => void = () => undefined;
  onEnd: () => void = () => undefined;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.onmessage = ({ data }) => {
      this.#receive(data);
    };
    socket.onclose = socket.onerror = () => {
      this.end(connectionError('the connection to the gateway was lost'));
    };
  }

  /** Opens one. */
  static open(
    url: string,
    token: string | undefined,
    WebSocket: WebSocketConstructor,
  ): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const bearer = token === undefined ? [] : [`bearer.${base64url(token.trim())}`];
      const socket = new WebSocket(url, ['tidecache.resp3.v1', ...bearer]) as Socket;
      socket.binaryType = 'arraybuffer';
      const fail = (error: Error): void => {
        clearTimeout(timer);
        socket.onopen = socket.onclose = null;
        // `ws` emits an error if a socket is closed before it is open; without a listener that ends
        // the process.
        socket.onerror = () => undefined;
        socket.close();
        reject(error);
      };
      const timer = setTimeout(() => {
        fail(connectionError('the gateway did not answer'));
      }, HANDSHAKE_MS);
      socket.onopen = () => {
        clearTimeout(timer);
        resolve(new Connection(socket));
      };
      socket.onclose = socket.onerror = ({ message }) => {
        const status = / (40[13]|429)$/.exec(String(message))?.[1];
        fail(
          status === undefined
            ? connectionError('no connection to the gateway')
            : status === '429'
              ? lockedOut()
              : errorOf(new ErrorReply('WRONGPASS')),
        );
      };
    });
  }

  /**
   * Sends a command, as soon as there is room, and resolves with its reply; rejects when the
   * connection ends. Once `signal` aborts, a command that still waits for room is not sent.
   */
  ask(args: readonly Argument[], signal?: AbortSignal): Promise<Reply> {
    if (this.#isOver) {
      return Promise.reject(connectionError('the connection to the gateway was lost'));
    }
    if (this.#waiting.length >= WAITING_MAX || this.#waitingBytes >= WAITING_BYTES_MAX) {
      return Promise.reject(busy());
    }
    const command = encodeCommand(args);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject, command, signal });
      this.#waitingBytes += command.length;
      this.#admit();
    });
  }

  /** Closes it, and rejects the commands that wait for replies. */
  end(error: Error): void {
    if (this.#isOver) {
      return;
    }
    this.#isOver = true;
    this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.onerror = () => undefined;
    this.#socket.close();
    for (const { reject } of [...this.#pending.splice(0), ...this.#waiting.splice(0)]) {
      reject(error);
    }
    this.onEnd();
  }

  /** Takes the commands for which there is room out of the queue. */
  #admit(): void {
    const hasRoom = (): boolean =>
      this.#pending.length === 0 ||
      (this.#pending.length < CALLS_MAX && this.#socket.bufferedAmount <= BUFFERED_MAX);
    let taken = 0;
    while (taken < this.#waiting.length && hasRoom()) {
      const next = this.#waiting[taken++]!;
      this.#waitingBytes -= next.command.length;
      if (next.signal?.aborted === true) {
        next.reject(next.signal.reason as Error);
        continue;
      }
      if (this.#unsent.length === 0) {
        queueMicrotask(() => {
          this.#send();
        });
      }
      this.#unsent.push(next.command);
      this.#pending.push(next);
    }
    this.#waiting.splice(0, taken);
  }

  /** Sends the commands of this turn in as few frames as possible. */
  #send(): void {
    const unsent = this.#unsent;
    this.#unsent = [];
    let frame: Uint8Array[] = [];
    let length = 0;
    for (const command of unsent) {
      if (length + command.length > FRAME_BYTES_MAX && length > 0) {
        this.#sendFrame(frame);
        [frame, length] = [[], 0];
      }
      frame.push(command);
      length += command.length;
    }
    this.#sendFrame(frame);
  }

  #sendFrame(commands: readonly Uint8Array[]): void {
    if (this.#isOver) {
      return;
    }
    try {
      this.#socket.send(joinBytes(commands));
    } catch (error) {
      this.end(connectionError('nothing can be sent to the gateway', error));
    }
  }

  #receive(data: unknown): void {
    this.heardAt = performance.now();
    let answers: ReturnType<typeof decodeAll>;
    try {
      answers = decodeAll(new Uint8Array(data as ArrayBuffer));
    } catch (error) {
      this.end(connectionError('what the gateway says is not understood', error));
      return;
    }
    for (const answer of answers) {
      if (answer instanceof Push) {
        this.onPush(answer.parts);
        continue;
      }
      const pending = this.#pending.shift();
      if (pending === undefined) {
        this.end(connectionError('the gateway answered what was not asked'));
        return;
      }
      pending.resolve(answer);
    }
    this.#admit();
  }
}
