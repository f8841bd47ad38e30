/** Connections over ports, and over the WebSockets of Deno, Cloudflare, Bun and `ws`. */

import { unref } from '../../base/clock.js';
import { kindOf, wrongType } from '../../base/errors.js';
import { AUTHENTICATED } from '../../wasm/numbers/node.js';
import type { PortLike } from '../links/types.js';
import { listen, type ListenablePort } from '../links/wire.js';
import { NO_BYTES, type ClientConnection, type FrameSocket, type NodeHost } from './host.js';

/** A WebSocket with the browser's interface. */
export interface SocketLike {
  binaryType?: string;
  readonly bufferedAmount?: number;
  send(data: Uint8Array): void;
  close(code?: number): void;
  addEventListener(name: string, listener: (event: { readonly data?: unknown }) => void): void;
}

/** A WebSocket of the package `ws`. */
export interface NodeSocket extends SocketLike {
  pause(): void;
  resume(): void;
  ping(): void;
  terminate(): void;
  on(name: string, listener: (...values: unknown[]) => void): unknown;
}

/** How long a closing handshake may take. */
const CLOSE_MS = 1_000;

/**
 * Opens a connection over a WebSocket.
 * @param opensLater whether it cannot be used before its event `open`
 */
export function acceptSocket(
  node: NodeHost,
  socket: SocketLike,
  trust: number,
  opensLater: boolean,
): void {
  let connection: ClientConnection | undefined;
  socket.binaryType = 'arraybuffer';
  const open = (): void => {
    connection = node.open(socketOf(socket), trust);
  };
  socket.addEventListener('message', ({ data }) => {
    take(connection, data);
  });
  for (const name of ['close', 'error']) {
    socket.addEventListener(name, () => {
      connection?.end();
    });
  }
  if (opensLater) {
    socket.addEventListener('open', open);
  } else {
    open();
  }
}

/** Opens a connection over a WebSocket of the package `ws`. */
export function acceptNodeSocket(node: NodeHost, socket: NodeSocket, trust: number): void {
  let isClosing = false;
  const frameSocket: FrameSocket = {
    ...socketOf(socket),
    close(code) {
      if (isClosing) {
        return;
      }
      isClosing = true;
      socket.close(code);
      // A client that does not read does not answer the closing handshake either.
      const timer = setTimeout(() => {
        socket.terminate();
      }, CLOSE_MS);
      unref(timer);
      socket.on('close', () => {
        clearTimeout(timer);
      });
    },
    pause() {
      socket.pause();
    },
    resume() {
      socket.resume();
    },
    ping() {
      socket.ping();
    },
  };
  const connection = node.open(frameSocket, trust);
  socket.on('message', (data, isBinary) => {
    take(connection, isBinary === true ? data : undefined);
  });
  socket.on('pong', () => {
    connection.note();
  });
  socket.on('close', () => {
    connection.end();
  });
  // After an invalid frame `ws` closes the socket by itself.
  socket.on('error', () => undefined);
}

/** The option `websocket` of `Bun.serve`. */
export interface BunHandlers {
  readonly maxPayloadLength: number;
  readonly idleTimeout: number;
  readonly perMessageDeflate: false;
  open(socket: BunSocket): void;
  message(socket: BunSocket, data: string | Uint8Array): void;
  close(socket: BunSocket): void;
}

/** A WebSocket of Bun. */
interface BunSocket {
  readonly data: BunState;
  send(data: Uint8Array): number;
  close(code: number): void;
  getBufferedAmount(): number;
}

/** The state of one WebSocket of Bun. */
interface BunState {
  readonly node: NodeHost;
  readonly trust: number;
  connection: ClientConnection | undefined;
}

/** Returns the `data` of a new WebSocket of Bun. */
export function bunState(node: NodeHost, trust: number): BunState {
  return { node, trust, connection: undefined };
}

/** The handlers for all nodes of this process: the sockets' `data` says which node it is. */
export const bunHandlers: BunHandlers = {
  // Longer frames are refused by the connection, too.
  maxPayloadLength: 2 << 20,
  // Seconds; Bun sends pings by itself.
  idleTimeout: 60,
  perMessageDeflate: false,
  open(socket) {
    const { data } = socket;
    data.connection = data.node.open(
      {
        isRemote: true,
        send: (frame) => void socket.send(frame),
        unsent: () => socket.getBufferedAmount(),
        close: (code) => {
          socket.close(code);
        },
      },
      data.trust,
    );
  },
  message({ data: { connection } }, data) {
    take(connection, data);
  },
  close({ data: { connection } }) {
    connection?.end();
  },
};

function socketOf(socket: SocketLike): FrameSocket {
  return {
    isRemote: true,
    send(frame) {
      socket.send(frame);
    },
    unsent: () => socket.bufferedAmount ?? 0,
    close(code) {
      try {
        socket.close(code);
      } catch {
        // A socket with the browser's interface takes only few codes.
        socket.close();
      }
    },
  };
}

/** Passes a message on; one that is not binary closes the connection. */
function take(connection: ClientConnection | undefined, data: unknown): void {
  if (data instanceof ArrayBuffer) {
    connection?.receive(new Uint8Array(data));
  } else if (ArrayBuffer.isView(data)) {
    connection?.receive(new Uint8Array(data.buffer, data.byteOffset, data.byteLength));
  } else {
    connection?.close(NO_BYTES);
  }
}

/**
 * Opens a connection over a port, unless it is attached already.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: it does not post or is not to be listened to.
 */
export function attachPort(node: NodeHost, attached: Set<PortLike>, port: PortLike): void {
  const listening = checked(port);
  if (attached.has(port)) {
    return;
  }
  attached.add(port);
  const detach = listen(listening, {
    message(data) {
      const frame = frameOf(data);
      if (frame === null) {
        connection.end();
        detach();
        attached.delete(port);
      } else if (frame !== undefined) {
        connection.receive(frame);
      }
    },
    end() {
      connection.end();
      detach();
      attached.delete(port);
    },
  });
  const connection: ClientConnection = node.open(
    {
      isRemote: false,
      send(frame) {
        port.postMessage({ tidecache: frame }, [frame.buffer]);
      },
      // A port does not say what is unsent.
      unsent: () => 0,
      close() {
        detach();
        attached.delete(port);
        port.postMessage({ tidecache: null });
      },
    },
    AUTHENTICATED,
  );
  listening.start?.();
}

function checked(port: PortLike): ListenablePort {
  const isObject = typeof port === 'object' && port !== null;
  const given = port as PortLike & ListenablePort;
  const isListening =
    isObject &&
    typeof given.postMessage === 'function' &&
    (typeof given.addEventListener === 'function' || typeof given.on === 'function');
  if (!isListening) {
    throw wrongType(
      `${kindOf(port)} is no port; give a MessagePort, a Worker, the global scope of a worker, ` +
        'or one of node:worker_threads',
    );
  }
  return given;
}

/** Returns the frame in a message, `null` if it closes the connection, `undefined` if not ours. */
function frameOf(data: unknown): Uint8Array | null | undefined {
  if (typeof data !== 'object' || data === null || !('tidecache' in data)) {
    return undefined;
  }
  const { tidecache: frame } = data;
  if (frame === null) {
    return null;
  }
  return ArrayBuffer.isView(frame)
    ? new Uint8Array(frame.buffer, frame.byteOffset, frame.byteLength)
    : undefined;
}
