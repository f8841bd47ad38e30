/** The event `node`: a node or server of an engine is up, suspect or down. */

import { describe, wrongType } from '../../base/errors.js';
import type { DistributedEvents, NodeHealth } from '../links/types.js';

type Listener = (payload: DistributedEvents['node']) => void;
type States = readonly Pick<NodeHealth, 'id' | 'state'>[];

/** Is told the states of the nodes after each event. */
export type StatesListener = Pick<NodeEvents, 'isUsed' | 'reset' | 'update'>;

/** The listeners of one cache for changes of its nodes' states. */
export class NodeEvents {
  readonly #listeners = new Set<Listener>();
  #states = new Map<string, string>();

  /** Whether anybody listens. */
  get isUsed(): boolean {
    return this.#listeners.size > 0;
  }

  /** Adds a listener for changes from `nodes` on, and returns what removes it. */
  on(event: keyof DistributedEvents, listener: Listener, nodes: States): () => void {
    if (event !== 'node') {
      throw wrongType(`there is no event ${describe(event)}; the event is 'node'`);
    }
    if (typeof listener !== 'function') {
      throw wrongType(`the listener is ${describe(listener)}; give a function`);
    }
    if (!this.isUsed) {
      this.reset(nodes);
    }
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  /** Takes the states as they are, which is no event. */
  reset(nodes: States): void {
    this.#states = new Map(nodes.map(({ id, state }) => [id, state]));
  }

  /** Calls the listeners for each node whose state has changed. */
  update(nodes: States): void {
    const changed = nodes.filter(({ id, state }) => this.#states.get(id) !== state);
    changed.forEach(({ id, state }) => this.#states.set(id, state));
    for (const { id, state } of changed) {
      for (const listener of [...this.#listeners]) {
        try {
          listener(Object.freeze({ id, state }));
        } catch (error) {
          // The other listeners are called all the same.
          (globalThis as { console?: { error(error: unknown): void } }).console?.error(error);
        }
      }
    }
  }
}
