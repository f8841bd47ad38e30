/** A TCP proxy that stands for one which misbehaves, or whose address moves to another server. */
import { once } from 'node:events';
import net from 'node:net';

export class RewritingProxy {
  /** The port to which new connections lead. */
  to;
  /** How many connections `closesAfter` has closed. */
  closed = 0;

  /**
   * Resolves with a proxy before a port of loopback; it does not keep the process alive. `up` and
   * `down` rewrite chunks to and from the server, as latin1. A connection that has sent the text
   * `closesAfter` is closed behind the next reply.
   */
  static async before(to, { up = String, down = String, closesAfter } = {}) {
    const proxy = Object.assign(new RewritingProxy(), { to });
    const server = net.createServer({ noDelay: true }, (near) => {
      const far = net.connect({ port: proxy.to, host: '127.0.0.1', noDelay: true });
      let isLast = false;
      near.on('data', (text) => {
        isLast ||= closesAfter !== undefined && text.includes(closesAfter);
        far.write(up(text), 'latin1');
      });
      far.on('data', (text) => {
        near[isLast ? 'end' : 'write'](down(text), 'latin1');
        proxy.closed += Number(isLast);
      });
      for (const socket of [near, far]) {
        socket.setEncoding('latin1').unref();
        socket.on('error', () => undefined);
        socket.on('close', () => [near, far].forEach((one) => one.destroy()));
      }
    });
    await once(server.listen(0, '127.0.0.1').unref(), 'listening');
    return Object.assign(proxy, { port: server.address().port });
  }
}
