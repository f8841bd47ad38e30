/** The nodes' states as the coordinator knows them, and calls that wait for enough nodes. */

import type { ClientCore } from '../../../../target/wasm/client/client.js';
import { NODE_STATES } from '../../wasm/numbers/client.js';
import type { Failure } from '../links/cluster-errors.js';
import { startTimeout } from '../links/timeout.js';
import type { NodeHealth } from '../links/types.js';
import { causeOf, type NodeCause } from './module-messages.js';

/** What the coordinator knows of all nodes. */
export interface Health {
  /** When the nodes that are up will take every write; 0 if they do now. */
  readonly warmAt: number;
  readonly nodes: (NodeHealth & { readonly cause: NodeCause })[];
}

/** How many numbers the module returns for each node. */
const FIELDS = 3;

/** Asks the module. */
export function healthOf(core: ClientCore, ids: readonly string[], now: number): Health {
  const numbers = core.health(now, Date.now());
  const nodes = ids.map((id, node) => {
    const [state, cause, rttMs] = numbers.subarray(1 + node * FIELDS);
    return { id, state: NODE_STATES[state!]!, rttMs: rttMs!, cause: causeOf(cause!) };
  });
  return { warmAt: numbers[0]!, nodes };
}

/** A call of `connect` that has not settled. */
interface PendingConnect {
  readonly since: number;
  isLate: boolean;
  cancel(): void;
  resolve(): void;
  reject(failure: Failure): void;
}

/** The calls of `connect` that wait for enough nodes. */
export class PendingConnects {
  #waiting: PendingConnect[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Adds a call, which waits `timeoutMs` at most; then `onLate` has to call {@link settle}. */
  add(
    resolve: PendingConnect['resolve'],
    reject: PendingConnect['reject'],
    timeoutMs: number,
    onLate: () => void,
  ): void {
    const cancel = startTimeout(timeoutMs, () => {
      one.isLate = true;
      onLate();
    });
    const one = { resolve, reject, cancel, since: performance.now(), isLate: false };
    this.#waiting.push(one);
  }

  /** Settles those for which enough nodes are up, or will not be in time. */
  settle(health: Health, needed: number): void {
    const now = performance.now();
    this.#waiting = this.#waiting.filter((one) => {
      const result = resultOf(one, health, needed, now);
      if (result === undefined) {
        return true;
      }
      one.cancel();
      if (result === true) {
        one.resolve();
      } else {
        one.reject(result);
      }
      return false;
    });
  }

  /** Rejects all. */
  fail(failure: Failure): void {
    for (const { reject, cancel } of this.#waiting.splice(0)) {
      cancel();
      reject(failure);
    }
  }
}

/**
 * Returns `true` if `needed` nodes are up and none of those has just started, the failure if that
 * cannot come any more, `undefined` while it may.
 */
function resultOf(
  { since, isLate }: PendingConnect,
  { warmAt, nodes }: Health,
  needed: number,
  now: number,
): Failure | true | undefined {
  const missing = nodes.filter(({ state }) => state !== 'up');
  const received = nodes.length - missing.length;
  if (received >= needed) {
    return isLate || warmAt === 0 ? true : undefined;
  }
  const refusals = nodes.filter(({ cause }) => cause === 'auth').length;
  if (!isLate && nodes.length - refusals >= needed) {
    return undefined;
  }
  const causes = missing.map(({ id, cause }) => ({
    node: id,
    state: cause === 'timeout' && !isLate ? ('pending' as const) : cause,
    ms: now - since,
  }));
  return { kind: 'quorum', isWrite: false, required: needed, received, causes };
}
