/**
 * Connections through ports and workers.
 *
 * The messages are those of `cluster/links/link-port.ts`. A port needs no token: it was attached by
 * the program that hosts the node.
 */

import { kindOf, wrongType } from '../../base/errors.js';
import { AUTHENTICATED } from '../../wasm/numbers/node.js';
import type { NodeHost } from './node-host.js';
import type { ClientConnection } from './node-connection.js';
import { listen, type ListenablePort } from '../links/link-port.js';
import type { PortLike } from '../links/types.js';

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
