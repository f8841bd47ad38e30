/** The network between a caller and its peer, with the faults of tests/soak/links.mjs. */
import { connect, createServer } from 'node:net';

/** The line passes bytes on in pieces of this length, so that a long answer takes its time. */
const PIECE_BYTES = 4096;

/** A TCP proxy before a port of this machine. */
export class Line {
  /** How late bytes arrive, each way. */
  delayMs = 0;
  /** What the line carries each way, for all connections together. The rest waits in its queue. */
  bytesPerMs = Infinity;
  /** The directions, `up` to the peer and `down`, in which connections fall silent for ever. */
  #silent = [];
  #isRefusing = false;
  #freeAt = { up: 0, down: 0 };
  #connections = new Set();
  #server = createServer({ noDelay: true }, (near) => this.#accept(near));

  /** Resolves with a line that listens at `port` and leads to `to`. */
  static async before(to) {
    const line = Object.assign(new Line(), { to });
    await new Promise((resolve) => line.#server.listen(0, '127.0.0.1', resolve));
    return Object.assign(line, { port: line.#server.address().port });
  }

  /** Connections that exist, and those made until `mend`, lose all bytes in these directions. */
  silence(...directions) {
    this.#silent = directions;
    for (const connection of this.#connections) connection.silent = directions;
  }

  /** Resets all connections, and new ones until `mend`. */
  reset() {
    this.#isRefusing = true;
    for (const { near } of this.#connections) near.resetAndDestroy();
  }

  /** New connections lead to another peer, which resets the old ones when it hears of them. */
  leadTo(to) {
    this.to = to;
    for (const { near } of this.#connections) near.on('data', () => near.resetAndDestroy());
  }

  /** New connections work again. */
  mend() {
    [this.#silent, this.#isRefusing, this.delayMs] = [[], false, 0];
  }

  close() {
    this.#server.close();
    for (const { near, far } of this.#connections) [near, far].forEach((one) => one.destroy());
  }

  #accept(near) {
    if (this.#isRefusing) return void near.resetAndDestroy();
    const far = connect({ port: this.to, host: '127.0.0.1', noDelay: true });
    const connection = { near, far, silent: this.#silent };
    this.#connections.add(connection);
    near.on('close', () => connection.silent.length === 0 && this.#connections.delete(connection));
    this.#pass(connection, 'up', near, far);
    this.#pass(connection, 'down', far, near);
  }

  #pass(connection, direction, from, to) {
    const queue = [];
    const deliver = () => {
      while (queue.length > 0 && queue[0].at <= performance.now()) {
        const { piece } = queue.shift();
        if (connection.silent.includes(direction)) continue;
        if (piece === undefined) to.end();
        else to.write(piece);
      }
      if (queue.length > 0) setTimeout(deliver, queue[0].at - performance.now());
    };
    const send = (piece) => {
      const begin = Math.max(this.#freeAt[direction], performance.now());
      this.#freeAt[direction] = begin + (piece?.length ?? 0) / this.bytesPerMs;
      if (queue.push({ piece, at: this.#freeAt[direction] + this.delayMs }) === 1) deliver();
    };
    from.on('data', (bytes) => {
      for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
        send(bytes.subarray(at, at + PIECE_BYTES));
      }
    });
    from.on('close', () => send()).on('error', () => undefined);
  }
}
