/**
 * A relay between a client and a node, made of two message channels. It reports each message, and
 * can delay messages or cut the connection. It does not decode or change them.
 */

/** Whether a message goes to the node or comes from it. */
export type Direction = 'to' | 'from';

/** The message that either end sends to close a connection. */
const CLOSED = { tidecache: null };

/** One connection between the client and a node. */
export class Relay {
  /** The client's end. */
  readonly port: MessagePort;
  /** The node's end. */
  readonly nodePort: MessagePort;
  readonly #client: MessagePort;
  readonly #node: MessagePort;
  readonly #seen: (direction: Direction) => void;
  #held: (() => void)[] | undefined;

  constructor(seen: (direction: Direction) => void) {
    const [near, far] = [new MessageChannel(), new MessageChannel()];
    this.port = near.port1;
    this.nodePort = far.port1;
    this.#client = near.port2;
    this.#node = far.port2;
    this.#seen = seen;
    this.#client.onmessage = ({ data }) => {
      this.#pass('to', this.#node, data);
    };
    this.#node.onmessage = ({ data }) => {
      this.#pass('from', this.#client, data);
    };
  }

  /** Pausing queues all messages, and resuming delivers them. */
  set isPaused(isPaused: boolean) {
    const held = this.#held ?? [];
    this.#held = isPaused ? held : undefined;
    if (!isPaused) {
      for (const pass of held) {
        pass();
      }
    }
  }

  /** Cuts the connection. Both ends are notified, as if a real connection had been lost. */
  cut(): void {
    this.#held = undefined;
    for (const port of [this.#client, this.#node]) {
      port.onmessage = null;
      port.postMessage(CLOSED);
      port.close();
    }
  }

  #pass(direction: Direction, port: MessagePort, data: unknown): void {
    const pass = (): void => {
      this.#seen(direction);
      const frame = (data as { tidecache?: unknown } | null)?.tidecache;
      port.postMessage(data, frame instanceof Uint8Array ? [frame.buffer] : []);
    };
    if (this.#held === undefined) {
      pass();
    } else {
      this.#held.push(pass);
    }
  }
}
