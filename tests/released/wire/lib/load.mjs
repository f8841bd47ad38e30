/** A workload: until it is stopped, each client writes its own key and reads the others' keys. */
import { letTimePass } from '../../../lib/wait.mjs';

export class Load {
  #faults = [];
  #isStopped = false;
  #acknowledged = {};
  #loops;

  constructor(clients) {
    this.#loops = Object.keys(clients).map((name) => this.#run(name, clients));
  }

  /** Stops the clients, and resolves with the faults: failed calls and outdated reads. */
  async stop() {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    return this.#faults;
  }

  async #run(name, clients) {
    const client = clients[name];
    for (let number = 1; !this.#isStopped; number++) {
      try {
        await client.set(`load:${name}`, number);
        this.#acknowledged[name] = number;
        await client.touch(`load:${name}`, '1h');
        for (const other of Object.keys(clients)) {
          const least = this.#acknowledged[other] ?? 0;
          const found = await client.get(`load:${other}`);
          // A miss is allowed during a write, but an outdated value is not.
          if (found < least) this.#faults.push(`${name} read ${found} of ${other}, after ${least}`);
        }
        await client.getOrSet(`load:${name}:${number}`, () => number);
        await client.delete(`load:${name}:${number}`);
      } catch (error) {
        this.#faults.push(`a client of ${name}: ${error.message}`);
      }
      // Limit the request rate.
      await letTimePass(5);
    }
  }
}
