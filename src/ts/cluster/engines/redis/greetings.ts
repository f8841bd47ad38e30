/**
 * The first commands on each connection to a master. One asks about snapshots (`snapshots.ts`).
 *
 * The others are a *fence*. A write that was left on a lost connection may still reach the server,
 * and undo a later delete. So each connection asks for its own id and address, and its successor
 * has the server close it. A server may refuse any of these commands, and is used all the same.
 *
 * A connection waits for its own id, or its successor could not name it. Where a library reconnects
 * single masters itself, these commands go ahead of its queue instead.
 */

import { textOf, unlessRefused, type ClientCopy, type MasterConnection } from './link.js';
import type { Snapshots } from './snapshots.js';

/** The greetings of one client's connections. */
export class Greetings {
  /** How many greetings were completed, each by a connection that may lead to other data. */
  count = 0;
  readonly #snapshots: Snapshots;
  /** By master, the filters of `CLIENT KILL` that match only its latest connection. */
  readonly #filters = new Map<string, readonly string[]>();
  /** A proxy may close the connection at a command that it does not know. */
  #fence: 'works' | 'doubtful' | 'closes' = 'works';

  constructor(snapshots: Snapshots) {
    this.#snapshots = snapshots;
  }

  /** Greets the server of a copy. If the library replaces connections itself, greets each. */
  async greet(copy: ClientCopy): Promise<void> {
    if (copy.onConnection === undefined) {
      await this.#greetServer(copy);
    } else {
      copy.onConnection((master) => void this.#greetMaster(master));
    }
  }

  async #greetMaster(master: MasterConnection): Promise<void> {
    const [info, filters] = await Promise.all([this.#ask(master), this.#closeFormer(master)]);
    if (info === 'answered' || filters !== undefined) {
      this.#complete(master, filters);
    }
  }

  async #greetServer(copy: ClientCopy): Promise<void> {
    const master = copy.masters()[0]!;
    const asking = this.#ask(master);
    // If the server answers that and then closes the connection, the fence is the reason.
    const isOnTrial = this.#fence === 'doubtful';
    if (isOnTrial) {
      await asking;
    }
    const isFenced = this.#fence !== 'closes' && copy.isOpen();
    const filters = isFenced ? await this.#closeFormer(master) : undefined;
    await asking;
    if (copy.isOpen()) {
      this.#complete(master, filters);
    }
    if (isFenced) {
      const afterLoss = isOnTrial ? 'closes' : 'doubtful';
      this.#fence = copy.isOpen() ? 'works' : afterLoss;
    }
  }

  /** A refusal is an answer too: it shows that the connection works. */
  #ask(master: MasterConnection): Promise<'answered' | 'failed'> {
    return unlessRefused(this.#snapshots.ask(master)).then(
      () => 'answered',
      () => 'failed',
    );
  }

  /** Closes the former connection. Resolves with the filters of this one, if the server tells. */
  async #closeFormer({ id, send }: MasterConnection): Promise<readonly string[] | undefined> {
    const former = this.#filters.get(id);
    const [, info] = await Promise.allSettled([
      former && send(['CLIENT', 'KILL', ...former]),
      send(['CLIENT', 'INFO']),
    ]);
    return info.status === 'fulfilled' ? filtersOf(textOf(info.value)) : undefined;
  }

  #complete({ id }: MasterConnection, filters: readonly string[] | undefined): void {
    this.count++;
    if (filters !== undefined) {
      this.#filters.set(id, filters);
    }
  }
}

/** Ids begin again at a restart, so the address has to match too. */
function filtersOf(info: string): readonly string[] | undefined {
  const [, id, address] = /\bid=(\d+) addr=(\S+)/.exec(info) ?? [];
  // All connections to a Unix socket have the same address, and no network delays their writes.
  const isUnique = address !== undefined && !address.endsWith(':0');
  return isUnique ? ['ID', id!, 'ADDR', address] : undefined;
}
