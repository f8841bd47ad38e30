/** Tests in virtual time with a client whose network can fail, and another that stays connected. */
import { virtualTest } from '../time/virtual-time.mjs';
import { until } from '../wait.mjs';
import { withCluster } from './in-process.mjs';

/** The links of one client to all nodes. */
export class Network {
  /** How many frames the client has sent. */
  frames = 0;
  /** The number of frames after which it pauses by itself. */
  pauseAt = Infinity;
  #cluster;
  #held = [];
  #blocked = new Set();
  #generation = 0;

  constructor(cluster, options) {
    this.#cluster = cluster;
    this.cache = cluster.client({ nodes: this.#link(), ...options });
  }

  /** Holds back what is sent `up` to the nodes or `down` to the client; by default both. */
  pause(directions = ['up', 'down']) {
    for (const direction of directions) this.#blocked.add(direction);
  }

  /** Delivers what was held back, as a server does that was paused. */
  resume() {
    this.#blocked.clear();
    for (const deliver of this.#held.splice(0)) deliver();
  }

  /** Drops the frames that were held back, and gives the client new connections. */
  async reconnect() {
    this.#blocked.clear();
    this.#held = [];
    await this.cache.reconfigure(this.#link(), 1);
  }

  #link() {
    const generation = ++this.#generation;
    const pass = (direction, to) => (data) => {
      const deliver = () => generation === this.#generation && to.postMessage(data);
      this.frames += direction === 'up' ? 1 : 0;
      if (this.frames > this.pauseAt) this.pause();
      if (this.#blocked.has(direction)) this.#held.push(deliver);
      else deliver();
    };
    return [...this.#cluster.nodes.keys()].map((id) => {
      const [{ far, node }, { address }] = [this.#cluster.silent(id), this.#cluster.address(id)];
      far.on('message', pass('up', address));
      address.on('message', pass('down', far));
      return node;
    });
  }
}

/** Cuts a client off, and opens its breaker. */
export async function cutOff(network) {
  network.pause();
  await network.cache.getMany(['1', '2', '3'], { whenUnavailable: 'load', consistency: 'quorum' });
}

/** Resolves when a client has no pending deletes. */
export const untilPaid = (cache) => until('all is paid', () => cache.getStats().debts === 0);

/**
 * Declares such a test. `open(options)` resolves with a network whose `cache` is connected and has
 * `whenUnavailable: 'load'`; what it logs is in `logged`.
 */
export function test(name, work, ids = ['a', 'b', 'c']) {
  const run = async (cluster) => {
    await cluster.warm();
    const logged = [];
    const logger = { error: (error) => logged.push(error) };
    const open = async (options) => {
      const network = new Network(cluster, { whenUnavailable: 'load', logger, ...options });
      await network.cache.connect();
      return network;
    };
    await work({ cluster, open, logged, other: cluster.client({ logger }) });
  };
  virtualTest(name, withCluster({ ids }, run));
}
