/**
 * Frames over a WebSocket: the browser's, Node's own, or that of the package `ws`.
 *
 * The token goes as a second subprotocol, `bearer.` and the token in base64url: a browser's socket
 * carries no header, and a URL would end up in logs. The server selects the first protocol only.
 */

import { base64url } from '../../base/bytes-io.js';
import type { Endpoint } from './addresses.js';
import { tlsFailure } from './cluster-errors.js';
import { askToken, HANDSHAKE_MS, lockedOut, ORDERED, type Session } from './link-session.js';
import { nodeBuiltin } from '../../base/platform.js';

/** The part of a WebSocket that is used here. */
interface Socket {
  binaryType: string;
  readonly bufferedAmount: number;
  readonly readyState: number;
  onopen: (() => void) | null;
  onmessage: ((event: { readonly data: unknown }) => void) | null;
  onclose: ((event: CloseReason) => void) | null;
  onerror: ((event: CloseReason) => void) | null;
  send(frame: Uint8Array): void;
  close(): void;
  /** Closes it without a word: `ws` and Bun have that. */
  terminate?(): void;
}

/** What an event of a closed socket may say. */
interface CloseReason {
  readonly code?: unknown;
  readonly message?: unknown;
  /** The cause, which `ws` reports and the platforms' own sockets do not. */
  readonly error?: unknown;
}

/** The close code of a server that rejects the token. */
const POLICY_VIOLATION = 1008;

/** Opens a session over a WebSocket. */
export async function openSocket(
  session: Session,
  { url, WebSocket }: Extract<Endpoint, { kind: 'websocket' }>,
): Promise<void> {
  const { host, node } = session;
  const token = await askToken(host);
  if (session.isOver) {
    return;
  }
  const bearer = token === undefined ? [] : [`bearer.${base64url(token)}`];
  const socket = new WebSocket(url, ['tidecache.resp3.v1', ...bearer]) as Socket;
  const close = (): void => {
    clearTimeout(timer);
    // `close` waits for the other side, with all that is unsent.
    socket[socket.terminate !== undefined && host.isSilent(node) ? 'terminate' : 'close']?.();
  };
  const timer = setTimeout(() => {
    session.end();
    close();
  }, HANDSHAKE_MS);
  const end = (event: CloseReason): void => {
    if (!session.isOver) {
      if (isRefusal(event)) {
        host.refused(node);
      } else if (/ 429$/.test(String(event.message))) {
        session.refusal = lockedOut();
      } else {
        session.refusal = tlsFailure(event.error) ?? session.refusal;
      }
      session.end();
    }
  };
  session.close = () => {
    socket.onmessage = socket.onclose = null;
    // `ws` emits an error if a socket is closed before it is open, and an error without a listener
    // ends the process.
    socket.onerror = () => undefined;
    // A browser logs that error, so there the socket is closed when it is open. In Node that would
    // keep the process running.
    socket.onopen = close;
    if (socket.readyState !== 0 || nodeBuiltin('net') !== undefined) {
      close();
    }
  };
  socket.binaryType = 'arraybuffer';
  socket.onopen = () => {
    clearTimeout(timer);
    const send = (frame: Uint8Array): void => {
      socket.send(frame);
    };
    session.up({ send, buffered: () => socket.bufferedAmount }, ORDERED);
  };
  socket.onmessage = ({ data }) => {
    session.receive(data);
  };
  socket.onclose = socket.onerror = end;
}

/**
 * Whether an event says that the server rejects the token: by the status of the handshake, which
 * `ws` reports and browsers do not, or by a close code.
 */
function isRefusal({ code, message }: CloseReason): boolean {
  return code === POLICY_VIOLATION || / 40[13]$/.test(String(message));
}
