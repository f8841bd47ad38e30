/**
 * The removals that a client owes its backend, because their calls failed and still resolved.
 *
 * Only removals are owed, never values: a removal that comes late or twice costs a miss at most.
 * Three rules keep a debt from being seen:
 *
 * 1. A read that begins while its key or one of its markers is owed finds the entry invalid.
 * 2. A write first pays the debts that would remove its value later.
 * 3. A payment settles only the debt that it was sent for, not a later one of the same name.
 */

import type { Key } from '../../base/types.js';
import { CALLS_MAX } from './concurrency.js';

/** The most debts. Beyond it there is room only for as many clears of namespaces. */
export const DEBTS_MAX = 10_000;

/** The name of the removal of all entries. */
export const EVERYTHING = '';

/** A removal that can be sent any number of times. */
export interface Removal {
  /** The result of {@link debtName}, the name of a marker, or {@link EVERYTHING}. */
  readonly name: string;
  readonly send: () => Promise<unknown>;
  /** The `clear` of the namespace that it stays within, which can take its place. */
  readonly clear?: Removal | undefined;
}

interface Debt extends Removal {
  /** The payment that is under way. */
  payment?: Promise<void> | undefined;
}

/** Returns the name of the removal of a key in the backend. No marker's name begins with `k`. */
export function debtName(key: Key): string {
  return `k${key}`;
}

/** The debts of one client. */
export class Debts {
  readonly #debts = new Map<string, Debt>();
  /** The debts of each namespace, by the name of its marker. */
  readonly #byNamespace = new Map<string, Set<Debt>>();
  readonly #sharesPayments: boolean;
  readonly #onPaid: () => void;

  /** In edge workers no request may wait for the payment of another. */
  constructor(sharesPayments: boolean, onPaid: () => void) {
    this.#sharesPayments = sharesPayments;
    this.#onPaid = onPaid;
  }

  get size(): number {
    return this.#debts.size;
  }

  /** Whether the removal of this marker is owed. */
  hasMarker(name: string): boolean {
    return this.#debts.has(name);
  }

  /** Whether a debt would remove an entry with this key and these markers. */
  covers(key: Key, markers: Iterable<string> = []): boolean {
    return this.#debts.size > 0 && this.#covering(key, markers).length > 0;
  }

  /** Adds the removals of one call; returns false, and adds none, if there is no room. */
  add(removals: readonly Removal[]): boolean {
    const fit = (some: readonly Removal[], most: number): boolean => {
      const added = some.filter(({ name }) => !this.#debts.has(name)).length;
      return added === 0 || this.#debts.size + added <= most;
    };
    if (!fit(removals, DEBTS_MAX)) {
      this.#mergeFullest();
    }
    const clear = removals[0]?.clear;
    const isMerged = clear && (this.#debts.has(clear.name) || !fit(removals, DEBTS_MAX));
    const [owed, most] = isMerged ? [[clear], 2 * DEBTS_MAX] : [removals, DEBTS_MAX];
    if (!fit(owed, most)) {
      return false;
    }
    for (const removal of owed) {
      this.#add(removal);
    }
    return true;
  }

  /** Pays the debts that {@link covers} finds; `undefined` if there are none. */
  payFor(key: Key, markers: readonly string[]): Promise<unknown> | undefined {
    const debts = this.#debts.size === 0 ? [] : this.#covering(key, markers);
    return debts.length === 0 ? undefined : Promise.all(debts.map((debt) => this.#pay(debt)));
  }

  /**
   * Pays the present debts, and resolves with the failures. Each of its workers stops at its first,
   * so during an outage this takes one timeout. With `isAnew` it waits for no earlier payment.
   */
  async payAll(isAnew = false): Promise<unknown[]> {
    const names = [...this.#debts.keys()].values();
    const failures: unknown[] = [];
    const work = async (): Promise<void> => {
      for (let next = names.next(); next.done !== true; next = names.next()) {
        const debt = this.#debts.get(next.value);
        await (debt && this.#pay(debt, isAnew));
      }
    };
    const workers = Array.from({ length: Math.min(CALLS_MAX, this.#debts.size) }, work);
    await Promise.all(
      workers.map((worker) => worker.catch((error: unknown) => failures.push(error))),
    );
    return failures;
  }

  #covering(key: Key, markers: Iterable<string>): Debt[] {
    return [EVERYTHING, debtName(key), ...markers].flatMap((name) => this.#debts.get(name) ?? []);
  }

  #add(removal: Removal): void {
    const { name, clear } = removal;
    for (const earlier of [this.#debts.get(name), ...(this.#byNamespace.get(name) ?? [])]) {
      this.#remove(earlier);
    }
    const debt: Debt = { ...removal };
    this.#debts.set(name, debt);
    if (clear !== undefined) {
      this.#byNamespace.set(clear.name, (this.#byNamespace.get(clear.name) ?? new Set()).add(debt));
    }
  }

  #remove(debt: Debt | undefined): void {
    if (debt !== undefined && this.#debts.get(debt.name) === debt) {
      this.#debts.delete(debt.name);
      const siblings = debt.clear && this.#byNamespace.get(debt.clear.name);
      if (siblings?.delete(debt) === true && siblings.size === 0) {
        this.#byNamespace.delete(debt.clear!.name);
      }
    }
  }

  /** Replaces the debts of the namespace that has the most by its `clear`, if that makes room. */
  #mergeFullest(): void {
    let fullest = new Set<Debt>();
    for (const debts of this.#byNamespace.values()) {
      fullest = debts.size > fullest.size ? debts : fullest;
    }
    const [first] = fullest;
    if (fullest.size > 1) {
      this.#add(first!.clear!);
    }
  }

  #pay(debt: Debt, isAnew = false): Promise<void> {
    if (debt.payment === undefined || isAnew || !this.#sharesPayments) {
      debt.payment = debt.send().then(
        () => {
          this.#remove(debt);
          this.#onPaid();
        },
        (error: unknown) => {
          debt.payment = undefined;
          // It goes to the end, so that the debts of one dead server do not hold up the others.
          if (this.#debts.get(debt.name) === debt && this.#debts.delete(debt.name)) {
            this.#debts.set(debt.name, debt);
          }
          throw error;
        },
      );
    }
    return debt.payment;
  }
}
