/** A master and its replica behind one address, as a managed Redis has them. */
import { reservePorts } from '../ports.mjs';
import { TcpProxy } from '../proxy.mjs';
import { PROGRAMS, RedisServers } from './redis-servers.mjs';

const isOk = (text) => text.startsWith('+OK');

/** Like `RedisServers`. `port` is the address, and `servers` begin with the master. */
export class ManagedRedis {
  #all;
  #line;

  /** Starts both servers; `more` are lines of their configuration. */
  static async start(more = []) {
    const managed = new ManagedRedis();
    managed.#all = await Promise.all([0, 1].map(() => RedisServers.start(PROGRAMS.redis, more)));
    managed.servers = managed.#all.map(({ servers }) => servers[0]);
    // Reserve the port, because clients may outlive the proxy and keep connecting to it.
    const [port] = await reservePorts(1);
    managed.#line = await TcpProxy.start(managed.servers[0].port, port);
    await managed.#replicate();
    return managed;
  }

  get port() {
    return this.#line.port;
  }

  /** The TCP proxy that listens at the shared address. */
  get line() {
    return this.#line;
  }

  /** Swaps the roles. Connections stay on the old master; new ones follow if `movesAddress`. */
  async failOver(movesAddress = true) {
    const [master] = this.servers.reverse();
    await master.says('REPLICAOF NO ONE', isOk);
    await this.#replicate(() => movesAddress && this.moveAddress());
  }

  /** New connections lead to the master. */
  moveAddress() {
    this.#line.target = this.servers[0].port;
  }

  async stop() {
    this.#line.close();
    await Promise.all(this.#all.map((servers) => servers.stop()));
  }

  async #replicate(onReadOnly) {
    const [master, replica] = this.servers;
    await replica.says(`REPLICAOF 127.0.0.1 ${master.port}`, isOk);
    onReadOnly?.();
    await replica.says('INFO replication', (text) => text.includes('link_status:up'));
  }
}
