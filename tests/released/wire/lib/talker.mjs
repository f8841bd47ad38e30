/** Raw connections to nodes that send bytes and receive whole RESP messages, as latin1 strings. */
import { once } from 'node:events';
import net from 'node:net';

import { WebSocket } from 'ws';

import { split } from './tape.mjs';

/** One connection. Its transport provides `send` and `close`. */
export class Talker {
  pushes = [];
  #answers = [];
  #waiting = [];
  #rest = '';

  constructor(send, close) {
    this.send = send;
    this.close = close;
  }

  /** Opens a WebSocket as clients of 0.1.0 do. */
  static async socket(url, protocols = ['tidecache.resp3.v1']) {
    const socket = new WebSocket(url, protocols);
    const talker = new Talker(
      (bytes) => socket.send(Buffer.from(bytes, 'latin1')),
      () => socket.terminate(),
    );
    socket.on('message', (data) => talker.hear(data.toString('latin1')));
    await once(socket, 'open');
    return talker;
  }

  /** Opens a TCP connection, as Redis clients do. */
  static async tcp(port) {
    const socket = net.connect(port, '127.0.0.1').setEncoding('latin1');
    const talker = new Talker(
      (bytes) => socket.write(bytes, 'latin1'),
      () => socket.destroy(),
    );
    socket.on('data', (text) => talker.hear(text));
    await once(socket, 'connect');
    return talker;
  }

  /** Attaches a port to a node, as clients of 0.1.0 talk through one. */
  static port(node) {
    const { port1, port2 } = new MessageChannel();
    node.attach(port1);
    const talker = new Talker(
      (bytes) => {
        const frame = Uint8Array.from(Buffer.from(bytes, 'latin1'));
        port2.postMessage({ tidecache: frame }, [frame.buffer]);
      },
      () => {
        port2.postMessage({ tidecache: null });
        port2.close();
      },
    );
    // A node sends null when it closes the connection.
    port2.onmessage = ({ data: { tidecache: frame } }) =>
      frame === null ? port2.close() : talker.hear(Buffer.from(frame).toString('latin1'));
    return talker;
  }

  /** Resolves with the answer to one command. */
  async ask(bytes) {
    this.send(bytes);
    return this.#next();
  }

  /** Buffers received bytes, and queues the messages once they are complete. */
  hear(bytes) {
    this.#rest += bytes;
    let messages;
    try {
      messages = split(this.#rest);
    } catch {
      return;
    }
    this.#rest = '';
    for (const message of messages) {
      (message.startsWith('>') ? this.pushes : this.#answers).push(message);
    }
    this.#waiting.splice(0).forEach((resolve) => resolve());
  }

  async #next() {
    while (this.#answers.length === 0) {
      await new Promise((resolve) => {
        this.#waiting.push(resolve);
      });
    }
    return this.#answers.shift();
  }
}
