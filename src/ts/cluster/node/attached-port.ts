/** The node's end of a port, with a connection for each client (see `links/ports.ts`). */

import { plainBytes } from '../../base/bytes-io.js';
import { kindOf, wrongType } from '../../base/errors.js';
import { nodeGlobals } from '../../base/platform.js';
import { AUTHENTICATED } from '../../wasm/numbers/node.js';
import { hasMethods } from '../links/addresses.js';
import {
  listenToPort,
  portMessage,
  postClose,
  type ListenablePort,
  type PortMessage,
} from '../links/ports.js';
import { isBrowser } from '../links/throttling.js';
import { GOING_AWAY, type ClientConnection, type FrameSocket, type NodeHost } from './host.js';

/** A port belongs to one node at a time, because two would both answer each request. */
const attachedPorts = /* @__PURE__ */ new WeakMap<ListenablePort, AttachedPort>();

/**
 * Accepts connections over a port. They need no token, because the application that hosts the node
 * has attached it. Nothing is sent, since a page may take a worker's first message for "ready".
 */
export function attachPort(node: NodeHost, port: ListenablePort): void {
  if (
    !hasMethods(port, 'postMessage', 'addEventListener') &&
    !hasMethods(port, 'postMessage', 'on')
  ) {
    throw wrongType(
      `${kindOf(port)} is not a port; pass a MessagePort, a Worker, the global scope of a ` +
        'worker, or a port or worker of node:worker_threads',
    );
  }
  const former = attachedPorts.get(port);
  if (former?.node !== node) {
    former?.handOver();
    new AttachedPort(node, port).start();
  }
}

/** The connections of a node over one port. */
class AttachedPort {
  readonly node: NodeHost;
  readonly #port: ListenablePort;
  /** The connections by their ids. The key is `undefined` for a client that sends no id. */
  readonly #connections = new Map<unknown, ClientConnection>();
  readonly #stopListening: () => void;
  #hasClientWithoutId = false;

  constructor(node: NodeHost, port: ListenablePort) {
    this.node = node;
    this.#port = port;
    this.#stopListening = listenToPort(port, this.#receive.bind(this), this.#detach.bind(this));
  }

  /**
   * Opens a *placeholder*, a connection without an id that waits for the first client. It starts
   * the node, and lets a node that is closed before then detach the port.
   */
  start(): void {
    attachedPorts.set(this.#port, this);
    this.#open(undefined);
    this.#port.start?.();
  }

  /** Leaves the port to another node, and makes the clients reconnect. */
  handOver(): void {
    const ids = [...this.#connections.keys()].filter((id) => id !== undefined);
    this.#detach();
    for (const id of ids) {
      postClose(this.#port, id);
    }
  }

  /** Events can arrive while this is false, if the application's port cannot remove listeners. */
  get #isAttached(): boolean {
    return attachedPorts.get(this.#port) === this;
  }

  #receive({ tidecache: frame, tidecacheId: id, tidecacheOpens }: PortMessage): void {
    if (!this.#isAttached) {
      return;
    }
    const bytes = ArrayBuffer.isView(frame) ? plainBytes(frame) : undefined;
    if (frame === null) {
      this.#onClientClose(id);
    } else if (bytes !== undefined) {
      this.#hasClientWithoutId ||= id === undefined;
      if (!this.#connections.has(id)) {
        this.#accept(id, tidecacheOpens === true);
      }
      this.#connections.get(id)?.receive(bytes);
    }
  }

  #accept(id: unknown, isFirstFrame: boolean): void {
    if (isFirstFrame || id === undefined) {
      this.#endPlaceholder();
      this.#open(id);
    } else {
      // Earlier frames were lost, as before `attach`, so replies would not match their requests.
      postClose(this.#port, id);
    }
  }

  #open(id: unknown): void {
    const socket: FrameSocket = {
      isRemote: false,
      send: (frame) => {
        this.#port.postMessage(portMessage(frame, id), [frame.buffer]);
      },
      // A port does not report its unsent bytes.
      unsent: () => 0,
      close: (code) => {
        this.#onNodeClose(id, code);
      },
    };
    const connection = this.node.open(socket, AUTHENTICATED);
    if (connection.isOpen) {
      this.#connections.set(id, connection);
    }
  }

  #onClientClose(id: unknown): void {
    this.#end(id);
    this.#endPlaceholder();
    if (this.#connections.size === 0 && !mayListenWithoutClients()) {
      this.#detach();
    }
  }

  /** Tells the client whether it may reconnect: only if the message has its id. */
  #onNodeClose(id: unknown, code: number): void {
    this.#connections.delete(id);
    // A node that changes its epoch is about to close the other connections too.
    const keepsClients = this.#connections.size > 0 && code !== GOING_AWAY;
    const mayListen = this.node.isOpen && (keepsClients || mayListenWithoutClients());
    const closesClientWithoutId = id === undefined && this.#hasClientWithoutId;
    if (!mayListen || closesClientWithoutId) {
      this.#detach();
      postClose(this.#port);
    } else if (id !== undefined) {
      postClose(this.#port, id);
    }
  }

  #detach(): void {
    if (this.#isAttached) {
      attachedPorts.delete(this.#port);
      this.#stopListening();
      for (const id of this.#connections.keys()) {
        this.#end(id);
      }
    }
  }

  #endPlaceholder(): void {
    if (!this.#hasClientWithoutId) {
      this.#end(undefined);
    }
  }

  #end(id: unknown): void {
    this.#connections.get(id)?.end();
    this.#connections.delete(id);
  }
}

/** Outside of browsers, a listener keeps its thread alive. jsdom only looks like a browser. */
function mayListenWithoutClients(): boolean {
  return isBrowser() && nodeGlobals().process?.versions?.node === undefined;
}
