/**
 * The coordinators of one cache in an edge worker.
 *
 * In an edge worker all I/O, timers included, ends with the request that started it, and no other
 * request may wait for it. So the calls of one event loop turn, which all belong to one request,
 * get their own coordinator. Once idle, it is reused with its state of the nodes. If its request is
 * cancelled before that, it is never reused.
 */

import { WeakMembers } from '../../../base/platform.js';
import type { ClusterMember } from '../../links/addresses.js';
import { hasPushes } from '../../links/session.js';
import type { DistributedStats, NodeHealth } from '../../links/types.js';
import type { StatesListener } from '../backend.js';
import type { Coordinator, HeldEntry, ReplaceKind } from './coordinator.js';
import type { Membership } from '../options.js';

/** Makes a coordinator that reports to `events` after each event. */
type Open = (events: StatesListener) => Coordinator;

/** How many coordinators are kept for later requests; each takes 7 KB. */
const IDLE_MAX = 128;

/** The coordinators of one cache, each used by one request at a time. */
export class CoordinatorPool {
  readonly #open: Open;
  readonly #events: StatesListener;
  readonly #all = new WeakMembers<Coordinator>();
  /** The counts of retired coordinators. */
  readonly #counts: Record<string, number> = {};
  #idle: Coordinator[] = [];
  #current: Coordinator | undefined;
  /** The source of {@link health}: the coordinator last to become idle, or else the first. */
  #informed: Coordinator | undefined;
  /** The last active coordinator that has the nodes' time. That of a new request may have none. */
  #clock: Coordinator | undefined;

  constructor(events: StatesListener, open: Open) {
    this.#events = events;
    this.#open = open;
  }

  /** Returns the coordinator for the calls of this turn of the event loop. */
  take(): Coordinator {
    if (this.#current === undefined) {
      const taken = this.#idle.pop() ?? this.#make();
      this.#current = taken;
      for (const link of taken.links) {
        link.dial();
      }
      const idle = this.#idle;
      queueMicrotask(() => {
        if (this.#current === taken) {
          this.#current = undefined;
        }
        this.#giveBack(taken, idle);
      });
    }
    return this.#current;
  }

  /** Returns the last known states of the nodes. */
  reportedNodes(): NodeHealth[] | undefined {
    return this.#informed?.reportedNodes();
  }

  /** Returns the sum of the counters of all coordinators. */
  counts(): Partial<DistributedStats> {
    const total = { ...this.#counts };
    for (const one of this.#all) {
      addCounts(total, one);
    }
    return total;
  }

  /** Returns the time of the nodes; `undefined` until one has answered. */
  now(): number | undefined {
    return this.#clock?.now();
  }

  /** As {@link Coordinator.replacingVersion}. The read of `held` has brought the nodes' time. */
  replacingVersion(held: HeldEntry, kind: ReplaceKind): Uint8Array {
    return this.#clock!.replacingVersion(held, kind);
  }

  /** Near copies are never valid: there are no pushes. */
  hasValidCopy(): boolean {
    return false;
  }

  /** Makes later calls use the nodes of another epoch; running calls keep the former nodes. */
  reconfigure(): void {
    for (const one of this.#idle) {
      this.#retire(one);
    }
    this.#idle = [];
    this.#current = undefined;
    this.#informed = undefined;
  }

  /** Closes all coordinators. */
  close(): void {
    for (const one of this.#all) {
      one.close();
    }
  }

  #make(): Coordinator {
    const idle = this.#idle;
    const made = this.#open({
      isUsed: true,
      reset: () => undefined,
      update: () => {
        if (made.now() !== undefined) {
          this.#clock = made;
        }
        // Deferred, because the current event may still close a link.
        queueMicrotask(() => {
          this.#giveBack(made, idle);
        });
      },
    });
    this.#all.add(made);
    this.#informed ??= made;
    return made;
  }

  /** Keeps an idle coordinator for later requests, unless the nodes have changed. */
  #giveBack(one: Coordinator, idle: Coordinator[]): void {
    const isIdle = one.isIdle && one.links.every(({ session }) => isQuiet(session));
    if (!isIdle || one === this.#current || idle.includes(one)) {
      return;
    }
    one.stopTimer();
    for (const link of one.links) {
      link.stopTimer();
    }
    if (idle !== this.#idle) {
      this.#retire(one);
      return;
    }
    if (idle.push(one) > IDLE_MAX) {
      this.#retire(idle.shift()!);
    }
    this.#informed = one;
    if (this.#events.isUsed) {
      this.#events.update(one.reportedNodes());
    }
  }

  /** Drops a coordinator, and keeps its counters. */
  #retire(one: Coordinator): void {
    if (this.#all.delete(one)) {
      addCounts(this.#counts, one);
    }
  }
}

function addCounts(total: Record<string, number>, one: Coordinator): void {
  for (const [name, count] of Object.entries(one.counts())) {
    total[name] = (total[name] ?? 0) + count;
  }
}

/** Returns a pool if all links are request/response. Persistent links need one coordinator. */
export function openPool(
  { nodes }: Membership,
  events: StatesListener,
  open: Open,
): CoordinatorPool | undefined {
  const isAsked = ({ endpoint }: ClusterMember): boolean =>
    endpoint.kind === 'fetch' || (endpoint.kind === 'transport' && !hasPushes(endpoint.transport));
  return nodes.every(isAsked) ? new CoordinatorPool(events, open) : undefined;
}

/** Whether a session has started, and has no pending frame or connection attempt. */
function isQuiet(session: Coordinator['links'][number]['session']): boolean {
  return session?.isOver === true || session?.writer?.buffered() === 0;
}
