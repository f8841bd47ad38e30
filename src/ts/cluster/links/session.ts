/**
 * One connection of a client to a node, over a WebSocket, HTTP, a port or a transport of the
 * application.
 *
 * A transport does not read frames. It connects, reports that the session is up, forwards received
 * data, and ends the session when the connection is lost.
 *
 * - **WebSockets** and **ports** deliver replies in order. Sessions can share a port, because each
 *   message has the id of its connection.
 * - **HTTP** and **the application's transports** have one response for each frame. A few frames
 *   are under way at a time, and requests made meanwhile go with the next. Such a session is up as
 *   soon as there is a token: if the node is down, the greeting fails. A function that returns the
 *   token is called again when the node rejects it. The server is not trusted, so a body is read
 *   only up to the longest valid response.
 */

import { plainBytes } from '../../base/bytes-io.js';
import {
  isError,
  nodeBuiltin,
  outsideRequest,
  type WebSocketConstructor,
} from '../../base/platform.js';
import { within } from '../../base/waiting.js';
import {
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
import { ANSWER_BYTES_MAX, UNDER_WAY_MAX, ERROR_BYTES_MAX } from '../../wasm/numbers/links.js';
import type { ClusterMember } from './addresses.js';
import { NO_TOKEN, statusText, tlsFailure } from './errors.js';
import { listenToConnection, newConnectionId, postClose, type ListenablePort } from './ports.js';
import { startTimeout } from './timeout.js';
import type { Token } from './tokens.js';
import type { TokenTarget, Transport } from './types.js';
import {
  HANDSHAKE_MS,
  mainFailure,
  muteSocket,
  newSocket,
  NOTHING,
  postFrame,
  readBody,
  statusOf,
  type CloseReason,
} from './wire.js';

/** Sends frames over a session that is up. */
interface FrameWriter {
  /** Sends a frame; throws if it cannot. */
  send(frame: Uint8Array): void;
  /** Returns how many bytes are still unsent. */
  buffered(): number;
  /** Whether a frame would be sent at once. */
  isReady?(): boolean;
}

/** Receives the events of a client's sessions. */
export interface SessionListener {
  readonly token: Token;
  /** A session is up; `kind` specifies how its replies are delivered. */
  up(session: Session, kind: number): void;
  /** Bytes have arrived over an ordered connection. */
  received(session: Session, bytes: Uint8Array): void;
  /** A frame on a request-response transport has been answered or has failed. */
  answered(session: Session, frame: number, status: number, bytes: Uint8Array): void;
  /** A push has arrived, separately from the responses. */
  pushed(node: number, bytes: Uint8Array): void;
  /** The node rejects the token. */
  refused(node: number): void;
  /** The connection is lost, or could not be opened. */
  lost(node: number): void;
  /** Whether a reply on the connection has been outstanding for seconds. */
  isSilent(node: number): boolean;
  /** Returns the milliseconds until the last pending request times out. */
  longestMs(): number;
}

/** What is added to the cause of a node that did not count. */
interface Refusal {
  readonly reason: string;
  readonly cause?: unknown;
  readonly isFromProxy?: true;
}

/** One connection to a node, from the attempt to open it to its end. */
export class Session {
  readonly host: SessionListener;
  readonly node: number;
  isOver = false;
  /** Whether the node has accepted the greeting. */
  isProven = false;
  /** On a port: whether the node has closed this connection, and accepts another. */
  mayReopen = false;
  /** How far its WebSocket has got; `'none'` on other transports, and until there is a token. */
  socketPhase: 'none' | 'created' | 'opened' = 'none';
  /** Why the node refused the last greeting, or why TLS or HTTP failed. */
  refusal: Refusal | null | undefined;
  /** Whether a proxy has answered 503 since the node's last response. It is only reported. */
  isSuspect = false;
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

  /** To be called when the connection is lost, or could not be opened. */
  end(): void {
    if (this.stop()) {
      // Notifies the link first, because the listener may make it reconnect at once.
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

/** Connects a session; ends it if that fails. */
export async function openSession(session: Session, member: ClusterMember): Promise<void> {
  const { endpoint } = member;
  // Deferred, because the caller may be inside a call to the coordinator.
  await Promise.resolve();
  if (session.isOver) {
    return;
  }
  try {
    switch (endpoint.kind) {
      case 'websocket':
        openSocket(session, endpoint.url, endpoint.WebSocket, await askToken(session.host, member));
        break;
      case 'fetch':
        openFetch(session, endpoint.url, await askToken(session.host, member));
        break;
      case 'port':
        openPort(session, endpoint.port);
        break;
      default:
        openTransport(session, (endpoint satisfies { kind: 'transport' }).transport);
    }
  } catch (error) {
    if (isError(error) && error.message === NO_TOKEN) {
      session.refusal = { reason: NO_TOKEN, cause: error.cause };
    }
    session.end();
  }
}

/**
 * Returns the bytes of a buffer or a view of one, of any realm; `undefined` if it is something
 * else, longer than the longest response, or empty.
 */
function bytesOf(data: unknown): Uint8Array | undefined {
  const bytes = plainBytes(data);
  return bytes?.length && bytes.length <= ANSWER_BYTES_MAX ? bytes : undefined;
}

/**
 * Matches the replies that refuse a handshake: an error, another protocol version, or a `NODES`
 * error, which rejects this client's list of node ids.
 */
const REFUSAL =
  /^-((?:ERR|NOPROTO|UNSUPPORTED).*)|^\*\d+\s+\+hello\s+:(?:(?!1\s)(\d+)|[^-]*-(NODES .*))/;
const REFUSAL_BYTES_MAX = 5_000;

const LOCKED_OUT = 'too many wrong tokens came from its address; wait ten seconds (status 429)';

/** Returns the reason for the status of a request or of a WebSocket's handshake. */
const statusFailure = (status: number): Refusal => ({
  reason: status === 429 ? LOCKED_OUT : statusText(status),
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

/** Resolves with the token; rejects if the function that returns it fails or takes too long. */
async function askToken(
  { token }: SessionListener,
  target: TokenTarget,
): Promise<string | undefined> {
  if (typeof token !== 'function') {
    return token;
  }
  const answer = await within<unknown>(HANDSHAKE_MS, token(target), () => {
    throw new Error('the token function timed out');
  });
  return typeof answer === 'string' ? answer.trim() : undefined;
}

/** The close code of a server that rejects the token. */
const POLICY_VIOLATION = 1008;

/** Opens a session over a WebSocket. `failure` is that of the same URL with a final slash. */
function openSocket(
  session: Session,
  url: string,
  WebSocket: WebSocketConstructor,
  token: string | undefined,
  failure?: CloseReason,
): void {
  const { host, node } = session;
  if (session.isOver) {
    return;
  }
  const socket = newSocket(WebSocket, url, token);
  session.socketPhase = 'created';
  const close = (): void => {
    clearTimeout(timer);
    // `close` would wait for the peer and keep all unsent data, so a silent socket is terminated.
    socket[socket.terminate !== undefined && host.isSilent(node) ? 'terminate' : 'close']?.();
  };
  const timer = outsideRequest(() =>
    setTimeout(() => {
      session.end();
      close();
    }, HANDSHAKE_MS),
  );
  session.close = () => {
    muteSocket(socket);
    // A browser logs an error if a socket is closed before it is open, so there it is closed later.
    // In Node that would keep the process running.
    socket.onopen = close;
    if (socket.readyState !== 0 || nodeBuiltin('net') !== undefined) {
      close();
    }
  };
  socket.onopen = () => {
    clearTimeout(timer);
    session.socketPhase = 'opened';
    socket.onerror = (event) => {
      endSocket(session, event);
    };
    socket.onclose = socket.onerror;
    session.up({ send: socket.send.bind(socket), buffered: () => socket.bufferedAmount }, ORDERED);
  };
  socket.onmessage = ({ data }) => {
    session.receive(data);
  };
  socket.onerror = (event) => {
    if (url.endsWith('/')) {
      clearTimeout(timer);
      muteSocket(socket);
      openSocket(session, url.slice(0, -1), WebSocket, token, event);
    } else {
      endSocket(session, mainFailure(failure, event));
    }
  };
  socket.onclose = socket.onerror;
}

/** Ends the session of a socket that has closed or failed, and records why. */
function endSocket(session: Session, event: CloseReason): void {
  if (session.isOver) {
    return;
  }
  const status = statusOf(event);
  session.refusal = status ? statusFailure(status) : (tlsFailure(event.error) ?? session.refusal);
  if (event.code === POLICY_VIOLATION || status === 401 || status === 403) {
    session.host.refused(session.node);
  }
  session.end();
}

/** The outcome of a frame. */
type FrameReply = readonly [status: number, bytes?: Uint8Array];

/** The outcomes by status, for responses without replies. */
const STATUSES: Readonly<Record<number, number>> = {
  401: NO_AUTH,
  403: NO_PERM,
  429: BUSY,
  503: BUSY,
};

/** Opens a session over HTTP. */
function openFetch(session: Session, url: string, token: string | undefined): void {
  openRequests(session, ALONE, LATE, async (body, signal) => {
    const response = await postFrame(url, token, body, signal);
    const { status } = response;
    // The connection is reused only after the body is read, even the body of an error.
    const bytes = await readBody(response, status === 200 ? ANSWER_BYTES_MAX : ERROR_BYTES_MAX);
    recordResponse(session, response);
    return status === 200 && bytes !== undefined && bytes.length > 0
      ? [ANSWERED, bytes]
      : [STATUSES[status] ?? FAILED];
  });
}

/**
 * Records what a response says about its node. A node sends `Retry-After` with a 503, and a proxy
 * whose node is down does not. A page may not see that header in a response of another origin.
 */
function recordResponse(session: Session, { status, headers, type }: Response): void {
  if (status === 200) {
    session.isSuspect = false;
    return;
  }
  session.refusal = statusFailure(status);
  if (status === 503) {
    session.isSuspect = type !== 'cors' && !headers.has('retry-after');
    if (session.isSuspect) {
      session.refusal = { ...session.refusal, isFromProxy: true };
    }
  }
}

/** Opens a session over a transport of the application. */
function openTransport(session: Session, transport: Transport): void {
  const kind = hasPushes(transport) ? ALONE_WITH_PUSHES : ALONE;
  // A late response counts as a failure, not as silence: this transport cannot be replaced.
  openRequests(session, kind, FAILED, async (frame, signal) => {
    const bytes = bytesOf(await transport.request(frame, { signal }));
    return bytes === undefined ? [FAILED] : [ANSWERED, bytes];
  });
}

/**
 * Forwards the pushes of an application's transport while `isKept` returns true. After that, the
 * node index may belong to another node. The listener cannot be removed.
 */
export function listenToPushes(
  transport: Transport,
  host: SessionListener,
  node: number,
  isKept: () => boolean,
): void {
  try {
    transport.onPush?.((frame) => {
      const bytes = isKept() ? bytesOf(frame) : undefined;
      if (bytes !== undefined) {
        host.pushed(node, bytes);
      }
    });
  } catch {
    // The transport has no pushes.
  }
}

/** Whether an application's transport passes on pushes. */
export function hasPushes(transport: Transport): boolean {
  try {
    return typeof transport.onPush === 'function';
  } catch {
    return false;
  }
}

/** Opens a session that sends each frame with `ask`. A timeout gives the status `late`. */
function openRequests(
  session: Session,
  kind: number,
  late: number,
  ask: (frame: Uint8Array, signal: AbortSignal) => Promise<FrameReply>,
): void {
  const underWay = new Set<AbortController>();
  let number = 0;
  let bytes = 0;
  session.close = () => {
    for (const controller of underWay) {
      controller.abort();
    }
  };
  const send = async (frame: Uint8Array): Promise<void> => {
    const at = number++;
    const { length } = frame;
    const controller = new AbortController();
    underWay.add(controller);
    bytes += length;
    const answer = ask(frame, controller.signal).catch((error: unknown): FrameReply => {
      session.refusal = tlsFailure(error) ?? session.refusal;
      return [LOST];
    });
    const [status, replies = NOTHING] = await new Promise<FrameReply>((resolve) => {
      const cancel = startTimeout(session.host.longestMs(), () => {
        controller.abort();
        resolve([late]);
      });
      void answer.then(resolve).finally(cancel);
    });
    underWay.delete(controller);
    bytes -= length;
    if (!session.isOver) {
      session.host.answered(session, at, status, replies);
    }
  };
  const isReady = (): boolean => underWay.size < UNDER_WAY_MAX;
  session.up({ send: (frame) => void send(frame), buffered: () => bytes, isReady }, kind);
}

/** Opens a session over a port. */
function openPort(session: Session, port: ListenablePort): void {
  const tidecacheId = newConnectionId();
  let tidecacheOpens = true;
  const send = (frame: Uint8Array): void => {
    port.postMessage({ tidecache: frame, tidecacheId, tidecacheOpens }, [frame.buffer]);
    tidecacheOpens = false;
  };
  // A port does not report its unsent bytes.
  session.up({ send, buffered: () => 0 }, ORDERED);
  if (session.isOver) {
    return;
  }
  const stopListening = listenToConnection(port, tidecacheId, {
    receive(frame) {
      session.mayReopen = frame === null;
      session.receive(frame);
    },
    end: session.end.bind(session),
  });
  session.close = () => {
    stopListening();
    // The node would take this for the end of its last client, and might detach the port.
    if (!session.mayReopen) {
      postClose(port, tidecacheId);
    }
  };
  port.start?.();
}
