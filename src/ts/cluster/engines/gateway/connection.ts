/**
 * One WebSocket to a gateway: the commands of a turn share a frame, replies come in their order.
 *
 * The token goes as a second subprotocol, as in `cluster/links/link-socket.ts`.
 */

import { joinBytes } from '../../links/bytes.js';
import { connectionError } from '../../links/cluster-errors.js';
import { base64url } from '../../../base/bytes-io.js';
import type { WebSocketConstructor } from '../../../base/platform.js';
import { setIdleTimer } from '../../../base/clock.js';
import { DELAY_MAX_MS } from '../../../base/waiting.js';
import type { CallSignal } from '../engine-store.js';
import { meanOf } from '../opening.js';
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

/** A command, and who waits for its reply. */
export interface Command {
  readonly args: readonly Argument[];
  readonly signal?: CallSignal;
  readonly resolve: (answer: Reply) => void;
  reject: (error: Error) => void;
  /** How often it may be sent again. */
  repeats: number;
}

/** How many bytes may wait in the socket. */
const BUFFERED_MAX = 2 ** 26;
/** How long opening a connection may take. */
const HANDSHAKE_MS = 5000;

const LOST = 'the connection to the gateway was lost';

/** Whether a command may be sent twice. */
export function isRead(args: readonly Argument[]): boolean {
  return args[0] === 'TC.FETCH';
}

/** Returns how long a gateway may be silent before another connection is tried for a call. */
export function patienceOf(signal: CallSignal | undefined, sentAt: number, rttMs: number): number {
  return Math.max(250, 4 * rttMs, Math.min(2000, ((signal?.endsAt ?? Infinity) - sentAt) / 2));
}

/** A connection that is open. */
export class Connection {
  readonly #socket: Socket;
  /** The commands that wait for replies, in their order. */
  readonly #pending: { readonly command: Command; readonly sentAt: number }[] = [];
  #unsent: Uint8Array[] = [];
  #isOver = false;
  #isRetired = false;
  #clearTimer: (() => void) | undefined;
  /** When the last reply arrived, by `performance.now()`. */
  heardAt = performance.now();
  /** The mean round trip. */
  rttMs = 0;
  /** Called with each push. */
  onPush: (parts: readonly Reply[]) => void = () => undefined;
  /** Called each time the patience of a command has passed without a reply. */
  onSilence: (isRepeated: boolean) => void = () => undefined;
  /** Called once, with the commands that have no reply. */
  onEnd = (commands: readonly Command[], error: Error): void => {
    for (const { reject } of commands) {
      reject(error);
    }
  };

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.onmessage = ({ data }) => {
      this.#receive(data);
    };
    socket.onclose = socket.onerror = () => {
      this.end(connectionError(LOST));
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

  /** Sends a command and resolves with its reply. */
  ask(args: readonly Argument[]): Promise<Reply> {
    return new Promise((resolve, reject) => {
      this.send({ args, resolve, reject, repeats: 0 });
    });
  }

  /** Sends a command at the end of this turn. */
  send(command: Command): void {
    if (this.#isOver || this.#socket.bufferedAmount > BUFFERED_MAX) {
      command.reject(this.#isOver ? connectionError(LOST) : busy());
      return;
    }
    if (this.#unsent.push(encodeCommand(command.args)) === 1) {
      queueMicrotask(() => {
        this.#send();
      });
    }
    this.#pending.push({ command, sentAt: performance.now() });
    if (this.#clearTimer === undefined) {
      this.#watchSilence(false);
    }
  }

  /** Whether a write is under way that a command must not overtake. */
  isAheadOf([name, key]: readonly Argument[]): boolean {
    return this.#pending.some(
      ({ command: { args, signal } }) =>
        signal?.aborted === false &&
        !isRead(args) &&
        (args[1] === key || args[0] === 'TC.WIPE' || name === 'TC.WIPE'),
    );
  }

  /** Has it end when its commands, which it returns, are answered or out of time. */
  retire(): Command[] {
    const [commands, now] = [this.#pending.map(({ command }) => command), performance.now()];
    const end = commands.reduce((last, { signal }) => Math.max(last, signal?.endsAt ?? 0), now);
    this.#isRetired = true;
    this.onPush = () => undefined;
    this.#clearTimer?.();
    this.#clearTimer = setIdleTimer(
      () => {
        this.end(connectionError('the gateway does not answer'));
      },
      Math.min(end - now, DELAY_MAX_MS),
    );
    return commands;
  }

  /** Closes it. */
  end(error: Error): void {
    if (this.#isOver) {
      return;
    }
    this.#isOver = true;
    this.#clearTimer?.();
    this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.onerror = () => undefined;
    this.#socket.close();
    const commands = this.#pending.splice(0).map(({ command }) => command);
    this.onEnd(commands, error);
  }

  /** Calls {@link onSilence} while commands wait and nothing arrives. */
  #watchSilence(wasSilent: boolean): void {
    const [first] = this.#pending;
    this.#clearTimer = undefined;
    if (first === undefined) {
      return;
    }
    const [{ heardAt }, now] = [this, performance.now()];
    const since = wasSilent ? now : Math.max(heardAt, first.sentAt);
    const look = (): void => {
      const isSilent = this.heardAt === heardAt;
      this.#watchSilence(isSilent);
      if (isSilent) {
        this.onSilence(wasSilent);
      }
    };
    const patienceMs = patienceOf(first.command.signal, first.sentAt, this.rttMs);
    this.#clearTimer = setIdleTimer(look, Math.max(0, since + patienceMs - now));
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
    const now = performance.now();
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
      this.heardAt = now;
      this.rttMs = meanOf(this.rttMs, now - pending.sentAt);
      pending.command.resolve(answer);
    }
    if (this.#isRetired && this.#pending.length === 0) {
      this.end(connectionError(LOST));
    }
  }
}
