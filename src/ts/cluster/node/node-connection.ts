/**
 * One connection to a node: commands are answered as fast as the client reads the replies.
 *
 * A client that does not read must not fill the node's memory. No command is answered while {@link
 * UNSENT_BYTES_MAX} are unsent; further commands are kept up to {@link INBOX_BYTES_MAX}, and the
 * socket is paused where that is possible. After {@link STUCK_MS} without progress the connection
 * is closed.
 */

import type { NodeCore } from '../../../../target/wasm/node/node.js';
import { unref } from '../../base/clock.js';
import { ENDED, MORE } from '../../wasm/numbers/node.js';

/** Sends the frames of one connection. No method calls back synchronously. */
export interface FrameSocket {
  /** Whether the other end may vanish without an event. */
  readonly isRemote: boolean;
  /** Sends one frame; it may be transferred. */
  send(frame: Uint8Array): void;
  /** Returns how many bytes are still unsent; 0 if that is unknown. */
  unsent(): number;
  /** Closes it, with a close code of WebSockets. */
  close(code: number): void;
  /** Stops reading until {@link resume}. */
  pause?(): void;
  /** Reads again. */
  resume?(): void;
  /** Sends a ping; its pong is to call {@link ClientConnection.note}. */
  ping?(): void;
}

/** The longest frame: the longest value, its key, and the rest of the command. */
export const FRAME_BYTES_MAX = (1 << 20) + 4096;
/** While more bytes are unsent, nothing is answered or pushed. */
const UNSENT_BYTES_MAX = 1 << 20;
/** How much a client may send while it does not read. */
const INBOX_BYTES_MAX = 4 << 20;
/** What each message costs beside its bytes. */
const MESSAGE_BYTES = 64;
const STUCK_MS = 10_000;
const POLL_MS = 10;
/** How long a connection may take to authenticate. */
const HANDSHAKE_MS = 5_000;
/** A connection that is silent for so long is closed. */
const IDLE_MS = 60_000;

const NOTHING = new Uint8Array(0);

/** What a connection needs of its node. */
export interface ConnectionHost {
  /** The node's part in the module, once that is compiled. */
  readonly core: NodeCore | undefined;
  /** Forgets a connection. */
  forget(connection: ClientConnection): void;
  /** Sends the pushes of all connections soon. */
  pushSoon(): void;
  /** To be called when the module has failed; it is not used any more. */
  fail(): void;
}

/** One connection. */
export class ClientConnection {
  /** Its number in the module; 0 before the module is compiled. */
  id = 0;
  readonly #host: ConnectionHost;
  readonly #socket: FrameSocket;
  readonly #inbox: Uint8Array[] = [];
  #inboxBytes = 0;
  #isOpen = true;
  #hasMore = false;
  #hasPushes = false;
  readonly #openedMs = performance.now();
  #heardMs = performance.now();
  /** Set while too much is unsent. */
  #poll: ReturnType<typeof setTimeout> | undefined;
  #stuckMs = 0;
  #unsent = 0;

  constructor(host: ConnectionHost, socket: FrameSocket) {
    this.#host = host;
    this.#socket = socket;
  }

  /** Takes one message of the client. */
  receive(bytes: Uint8Array): void {
    if (!this.#isOpen) {
      // An edge worker can close a socket only in an event of that socket.
      this.#hangUp(GOING_AWAY);
      return;
    }
    this.note();
    this.#inbox.push(bytes);
    this.#inboxBytes += bytes.length + MESSAGE_BYTES;
    if (bytes.length > FRAME_BYTES_MAX) {
      this.close(TOO_BIG);
    } else if (this.#inboxBytes > INBOX_BYTES_MAX) {
      this.close(POLICY);
    } else if (this.#poll === undefined) {
      this.pump();
    }
  }

  /** Notes that the client is alive. */
  note(): void {
    this.#heardMs = performance.now();
  }

  /** Answers the commands in the inbox, as far as the client reads. */
  pump(): void {
    const { core } = this.#host;
    if (core === undefined || this.id === 0) {
      return;
    }
    try {
      while (this.#isOpen && this.#mayRun() && this.#step(core));
    } catch {
      // No input causes this: the module is out of memory, or has a defect.
      this.#host.fail();
    }
    this.#host.pushSoon();
  }

  /** Sends what is pushed to this connection. */
  push(): void {
    const { core } = this.#host;
    this.#hasPushes = true;
    if (core !== undefined && this.#isOpen && this.#mayRun()) {
      this.#hasPushes = false;
      this.#send(core.pushes(this.id));
    }
  }

  /** Closes the connection if it is silent or not authenticated. Called every second. */
  check(): void {
    const now = performance.now();
    if (!this.#socket.isRemote || !this.#isOpen) {
      return;
    }
    const isAnonymous = this.#host.core?.isAdmitted(this.id) === false;
    if (isAnonymous && now - this.#openedMs > HANDSHAKE_MS) {
      this.close(POLICY);
    } else if (now - this.#heardMs > IDLE_MS) {
      this.close(GOING_AWAY);
    } else if (now - this.#heardMs > IDLE_MS / 3) {
      this.#socket.ping?.();
    }
  }

  /** Closes the connection. */
  close(code: number): void {
    if (this.#isOpen) {
      this.end();
      this.#hangUp(code);
    }
  }

  /** To be called when the connection has ended. */
  end(): void {
    if (this.#isOpen) {
      this.#isOpen = false;
      this.#inbox.length = 0;
      clearTimeout(this.#poll);
      this.#host.forget(this);
    }
  }

  /** Answers one message, or as much of it as fits a frame; false if there is none. */
  #step(core: NodeCore): boolean {
    const message = this.#hasMore ? NOTHING : this.#inbox.shift();
    if (message === undefined) {
      return false;
    }
    if (!this.#hasMore) {
      this.#inboxBytes -= message.length + MESSAGE_BYTES;
    }
    const replies = core.receive(this.id, Date.now(), message);
    const standing = core.standing(this.id);
    this.#hasMore = standing === MORE;
    this.#send(replies);
    if (standing === ENDED) {
      this.close(NORMAL);
    }
    return true;
  }

  #hangUp(code: number): void {
    try {
      this.#socket.close(code);
    } catch {
      // It is closed already.
    }
  }

  #send(frame: Uint8Array): void {
    if (frame.length > 0 && this.#isOpen) {
      try {
        this.#socket.send(frame);
      } catch {
        this.close(GOING_AWAY);
      }
    }
  }

  /** Whether more may be sent; if not, that is checked again soon. */
  #mayRun(): boolean {
    if (this.#poll !== undefined) {
      return false;
    }
    const unsent = this.#socket.unsent();
    if (unsent <= UNSENT_BYTES_MAX) {
      return true;
    }
    this.#stuckMs = performance.now();
    this.#unsent = unsent;
    this.#socket.pause?.();
    this.#wait();
    return false;
  }

  #wait(): void {
    this.#poll = setTimeout(() => {
      this.#look();
    }, POLL_MS);
    unref(this.#poll);
  }

  #look(): void {
    const unsent = this.#socket.unsent();
    const now = performance.now();
    if (unsent < this.#unsent) {
      this.#stuckMs = now;
      this.#unsent = unsent;
    }
    if (now - this.#stuckMs > STUCK_MS) {
      this.close(POLICY);
    } else if (unsent > UNSENT_BYTES_MAX) {
      this.#wait();
    } else {
      this.#poll = undefined;
      this.note();
      this.#socket.resume?.();
      this.pump();
      if (this.#hasPushes) {
        this.push();
      }
    }
  }
}

/** Close codes: the client has quit. */
export const NORMAL = 1000;
/** The node closes, or the client is silent. */
export const GOING_AWAY = 1001;
/** A message is not binary. */
export const NO_BYTES = 1003;
/** The client does not read, sends too much, or did not authenticate. */
export const POLICY = 1008;
/** A message is too long. */
export const TOO_BIG = 1009;
/** The module has failed. */
export const BROKEN = 1011;
/** There are too many connections. */
export const TRY_LATER = 1013;
