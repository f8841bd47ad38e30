/** Connections over the WebSockets of Deno, Cloudflare, Bun and `ws`. */

import { plainBytes } from '../../base/bytes-io.js';
import { unref } from '../../base/clock.js';
import { outsideRequest } from '../../base/platform.js';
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
  /** Missing before version 8.3, as is `resume`. */
  pause?(): void;
  resume?(): void;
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
      const timer = outsideRequest(() =>
        setTimeout(() => {
          socket.terminate();
        }, CLOSE_MS),
      );
      unref(timer);
      socket.on('close', () => {
        clearTimeout(timer);
      });
    },
    pause: () => socket.pause?.(),
    resume: () => socket.resume?.(),
    ping: socket.ping.bind(socket),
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

/** A WebSocket of Bun. */
interface BunSocket extends Omit<SocketLike, 'addEventListener'> {
  readonly data: BunState;
  getBufferedAmount(): number;
}

/** The state of one WebSocket of Bun. */
export interface BunState {
  readonly node: NodeHost;
  readonly trust: number;
  connection?: ClientConnection;
}

/** The option `websocket` of `Bun.serve`, for all nodes: a socket's `data` names its node. */
export const bunHandlers = {
  // Longer frames are refused by the connection, too.
  maxPayloadLength: 2 << 20,
  // Seconds; Bun sends pings by itself.
  idleTimeout: 60,
  perMessageDeflate: false,
  open(socket: BunSocket): void {
    const { data } = socket;
    const unsent = (): number => socket.getBufferedAmount();
    data.connection = data.node.open({ ...socketOf(socket), unsent }, data.trust);
  },
  message({ data: { connection } }: BunSocket, data: unknown): void {
    take(connection, data);
  },
  close({ data: { connection } }: BunSocket): void {
    connection?.end();
  },
};

function socketOf(socket: Omit<SocketLike, 'addEventListener'>): FrameSocket {
  return {
    isRemote: true,
    send: socket.send.bind(socket),
    unsent: () => socket.bufferedAmount ?? 0,
    close(code) {
      try {
        socket.close(code);
      } catch {
        // The browser's interface accepts only a few close codes.
        socket.close();
      }
    },
  };
}

/** Passes a message on; one that is not binary closes the connection. */
function take(connection: ClientConnection | undefined, data: unknown): void {
  const bytes = plainBytes(data);
  if (bytes === undefined) {
    connection?.close(NO_BYTES);
  } else {
    connection?.receive(bytes);
  }
}
