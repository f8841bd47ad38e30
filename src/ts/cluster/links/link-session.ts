/**
 * What the transports have in common.
 *
 * A transport does not read frames. It connects, reports that the session is up, passes on what
 * arrives, and ends the session when the connection is lost.
 */

import { within } from '../../base/waiting.js';
import { plainBytes } from '../../base/bytes-io.js';

export {
  ALONE,
  ALONE_WITH_PUSHES,
  ANSWERED,
  BUSY,
  FAILED,
  LATE,
  LOST,
  NO_AUTH,
  NO_PERM,
  ORDERED,
} from '../../wasm/numbers/client.js';

/** The longest response: a frame may ask for many values of a megabyte each. */
export const ANSWER_BYTES_MAX = 2 ** 26;

/** How long connecting may take, and a function that gives the token. */
export const HANDSHAKE_MS = 5_000;

const NOTHING: Uint8Array = new Uint8Array(0);

/** Sends frames over a session that is up. */
export interface FrameWriter {
  /** Sends a frame; throws if it cannot. */
  send(frame: Uint8Array): void;
  /** Returns how many bytes are still unsent. */
  buffered(): number;
  /** Whether a frame would be sent at once. */
  isReady?(): boolean;
}

/** Is told what happens to the sessions of a client. */
export interface SessionListener {
  /** The token, or a function that gives it. */
  readonly token: undefined | string | (() => Promise<string>);
  /** A session is up; `kind` says how it replies. */
  up(session: Session, kind: number): void;
  /** Bytes have arrived over an ordered connection. */
  received(session: Session, bytes: Uint8Array): void;
  /** A frame with a response of its own has an outcome. */
  answered(session: Session, frame: number, status: number, bytes: Uint8Array): void;
  /** A push has arrived beside the responses. */
  pushed(node: number, bytes: Uint8Array): void;
  /** The node rejects the token. */
  refused(node: number): void;
  /** The connection is lost, or could not be opened. */
  lost(node: number): void;
  /** Whether the connection has owed a reply for seconds. */
  isSilent(node: number): boolean;
  /** Returns after how many milliseconds no request waits for a response any more. */
  longestMs(): number;
}

/** One connection to a node, from the attempt to open it to its end. */
export class Session {
  readonly host: SessionListener;
  readonly node: number;
  isOver = false;
  isProven = false;
  /** Why the node refused the last greeting, or TLS the connection, if one of them did. */
  refusal: { readonly reason: string } | null | undefined;
  /** Set while the session is up. */
  writer: FrameWriter | undefined;
  /** Closes the transport's connection. */
  close: () => void = () => undefined;
  readonly #onEnd: () => void;

  constructor(host: SessionListener, node: number, onEnd: () => void) {
    this.host = host;
    this.node = node;
    this.#onEnd = onEnd;
  }

  /** To be called by the transport when the connection is open. */
  up(writer: FrameWriter, kind: number): void {
    if (!this.isOver) {
      this.writer = writer;
      this.host.up(this, kind);
    }
  }

  /** Takes a message of an ordered connection; one that is not binary ends the session. */
  receive(data: unknown): void {
    const bytes = bytesOf(data);
    if (bytes === undefined) {
      this.end();
    } else if (!this.isOver) {
      this.host.received(this, bytes);
    }
  }

  /** Takes the outcome of a frame. */
  answer(frame: number, status: number, bytes = NOTHING): void {
    if (!this.isOver) {
      this.host.answered(this, frame, status, bytes);
    }
  }

  /** To be called when the connection is lost, or could not be opened. */
  end(): void {
    if (this.stop()) {
      // First the link: the listener may have it connect again at once.
      this.#onEnd();
      this.host.lost(this.node);
    }
  }

  /** Closes the connection without telling the listener; returns whether it was open. */
  stop(): boolean {
    const wasOpen = !this.isOver;
    this.isOver = true;
    this.writer = undefined;
    if (wasOpen) {
      try {
        this.close();
      } catch {
        // It is closed already.
      }
    }
    return wasOpen;
  }
}

/**
 * Returns the bytes of a buffer or a view of one, of any realm; `undefined` if it is something
 * else, longer than the longest response, or empty.
 */
export function bytesOf(data: unknown): Uint8Array | undefined {
  const bytes = plainBytes(data);
  return bytes?.length && bytes.length <= ANSWER_BYTES_MAX ? bytes : undefined;
}

/**
 * An error in reply to the greeting, or a reply in another version of the protocol; or behind it an
 * error in reply to the ids of the nodes that this client knows.
 */
const REFUSAL =
  /^-((?:ERR|NOPROTO|UNSUPPORTED).*)|^\*\d+\s+\+hello\s+:(?:(?!1\s)(\d+)|[^-]*-(NODES .*))/;
const REFUSAL_BYTES_MAX = 5_000;

/** Returns why a node answers with 429, or accepts no connection for that reason. */
export const lockedOut = (): { readonly reason: string } => ({
  reason: 'too many wrong tokens came from its address; wait ten seconds',
});

/** Returns why a reply to the greeting refuses this client; `null` if it does not. */
export function refusalOf(bytes: Uint8Array): Session['refusal'] {
  const found = REFUSAL.exec(new TextDecoder().decode(bytes.subarray(0, REFUSAL_BYTES_MAX)));
  return (
    found && {
      reason:
        found[1] ?? found[3] ?? `it speaks version ${found[2]!}, the client 1; upgrade the older`,
    }
  );
}

/** The fourth number of the reply to a greeting is the longest TTL of the node. */
const MAX_TTL = /^\*\d+\s+\+hello(?:\s+:(\d+)){4}/;
const MAX_TTL_BYTES_MAX = 128;

/** Returns the longest TTL that a reply to the greeting states; `NaN` for other replies. */
export function maxTtlOf(bytes: Uint8Array): number {
  return Number(MAX_TTL.exec(new TextDecoder().decode(bytes.subarray(0, MAX_TTL_BYTES_MAX)))?.[1]);
}

/** Resolves with the token; rejects if the function that gives it fails or takes too long. */
export async function askToken({ token }: SessionListener): Promise<string | undefined> {
  if (typeof token !== 'function') {
    return token;
  }
  const answer = await within<unknown>(HANDSHAKE_MS, token(), () => {
    throw new Error('the token is late');
  });
  return typeof answer === 'string' ? answer.trim() : undefined;
}
