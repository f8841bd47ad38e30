/** Weak references, in engines that have them. */

/** A reference that may be weak. */
export interface Weak<T> {
  deref(): T | undefined;
}

/** Returns a weak reference to `target`, or a strong one where there is no `WeakRef`. */
export function weakly<T extends object>(target: T): Weak<T> {
  return typeof WeakRef === 'undefined' ? { deref: () => target } : new WeakRef(target);
}

/** A set that keeps none of its members in memory, in engines that have weak references. */
export class WeakMembers<T extends object> {
  readonly #references = new WeakMap<T, Weak<T>>();
  readonly #members = new Set<Weak<T>>();
  /** At which size the references to members that were collected are removed. */
  #sizeMax = 64;

  add(member: T): void {
    const reference = weakly(member);
    this.#references.set(member, reference);
    this.#members.add(reference);
    if (this.#members.size > this.#sizeMax) {
      for (const one of this.#members) {
        if (one.deref() === undefined) {
          this.#members.delete(one);
        }
      }
      this.#sizeMax = Math.max(64, 2 * this.#members.size);
    }
  }

  /** Removes a member; returns whether it was one. */
  delete(member: T): boolean {
    return this.#members.delete(this.#references.get(member)!);
  }

  *[Symbol.iterator](): Generator<T> {
    for (const one of this.#members) {
      const member = one.deref();
      if (member !== undefined) {
        yield member;
      }
    }
  }
}
