/** A line to a server of NATS on which a test holds back or loses what the server sends. */
import { once } from 'node:events';
import net from 'node:net';

import { reservePorts } from '../../lib/ports.mjs';

/** Passes bytes between clients and one port of loopback. */
export class Line {
  /** Each chunk from the server passes only if this returns `true`. */
  passes = () => true;
  #fromServer = new Set();

  /** Resolves with a line to `port`, which ends after the test. */
  static async to(t, port) {
    const line = new Line();
    const listener = net.createServer((near) => line.#join(near, net.connect(port, '127.0.0.1')));
    // Its clients end after it.
    const [own] = await reservePorts(1);
    await once(listener.listen(own, '127.0.0.1'), 'listening');
    t.after(() => {
      listener.close();
      line.#fromServer.forEach((far) => far.destroy());
    });
    return Object.assign(line, { port: own });
  }

  /** Holds back what the server sends. Returns a function that lets it pass again. */
  hold() {
    this.#fromServer.forEach((far) => far.pause());
    return () => this.#fromServer.forEach((far) => far.resume());
  }

  #join(near, far) {
    this.#fromServer.add(far);
    near.pipe(far);
    far.on('data', (chunk) => this.passes(chunk) && near.write(chunk));
    for (const socket of [near, far]) {
      socket.on('error', () => undefined);
      socket.on('close', () => [near, far].forEach((one) => one.destroy()));
    }
  }
}
