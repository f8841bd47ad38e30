/** The namespaces of a cache. */

import { Namespace } from './namespace.js';
import type { Key, RemovalReason } from '../../base/types.js';
import { weakly, type Weak } from '../../base/platform.js';

/** How many namespaces are always kept. */
const KEPT_MAX = 1000;

/** An object shared by a cache and its namespaces, usually its callbacks. */
type Owner = { namespaces: Namespaces | undefined };

/** Returns the namespaces of a cache; creates the object at its first use. */
export function namespacesOf(callbacks: Owner): Namespaces {
  return (callbacks.namespaces ??= new Namespaces());
}

/** Returns the key in the store for a path. */
export function keyOf(callbacks: Owner, path: readonly string[]): Key {
  return path.length === 1 ? path[0]! : namespacesOf(callbacks).keyOf(path);
}

/**
 * The namespaces of one cache.
 *
 * In the store, the key of a namespace has a prefix: a random token, so that no other key can have
 * the same prefix, and the names of the namespaces. So its keys can be found without a list of
 * namespaces. Above {@link KEPT_MAX} namespaces, those without entries and users are dropped with their
 * counters.
 */
export class Namespaces {
  readonly #token = `\0${Math.random()}`;
  /** The namespaces by prefix. */
  readonly #byPrefix = new Map<string, Weak<Namespace>>();
  /** Removes the references to namespaces that were collected, in engines that tell of them. */
  readonly #collected =
    typeof FinalizationRegistry === 'undefined'
      ? undefined
      : new FinalizationRegistry(this.#forget.bind(this));
  /** At which size all references are checked, for the other engines. */
  #pruneAt = KEPT_MAX;

  /** Returns the namespace `name` inside the one with `prefix`; `''` is the cache. */
  of(prefix: string, name: string): Namespace {
    return this.#keep(this.#at(this.keyOf([...this.path(prefix).slice(0, -1), name, ''])));
  }

  /** Returns the namespace with `prefix`, unless it was dropped. */
  find(prefix: string): Namespace | undefined {
    return this.#byPrefix.get(prefix)?.deref();
  }

  /** Returns the slots of the namespace with `prefix`, none if it was dropped. */
  slotsOf(prefix: string): Iterable<number> {
    return this.find(prefix)?.slots ?? [];
  }

  /** Returns all namespaces. */
  all(): Namespace[] {
    return [...this.#byPrefix.values()].flatMap((namespace) => namespace.deref() ?? []);
  }

  /** Notes that an entry was stored in a slot or, with a `reason`, removed from it. */
  note(key: Key, slot: number | undefined, reason?: RemovalReason): void {
    const prefix = this.prefixOf(key);
    if (prefix !== '') {
      const namespace = this.#at(prefix);
      const { counts, slots } = namespace;
      if (reason === undefined) {
        slots.add(slot!);
      } else {
        slots.delete(slot!);
      }
      counts.evictions += reason === 'evicted' ? 1 : 0;
      counts.expirations += reason === 'expired' ? 1 : 0;
      this.#keep(namespace);
    }
  }

  /** Notes that all entries were removed. */
  noteClear(): void {
    for (const namespace of this.all()) {
      namespace.slots.clear();
      this.#keep(namespace);
    }
  }

  /** Returns the namespace's prefix of a key, `''` for a key of the cache. */
  prefixOf(key: Key): string {
    // JSON contains no such character.
    return key.slice(0, key.startsWith(this.#token) ? key.indexOf('\0', 1) + 1 : 0);
  }

  /** Returns the names of a key's namespaces, and its name in the last one. */
  path(key: Key): readonly string[] {
    const prefix = this.prefixOf(key);
    const names =
      prefix === '' ? [] : (JSON.parse(prefix.slice(this.#token.length, -1)) as string[]);
    return [...names, key.slice(prefix.length)];
  }

  /** Returns the key in the store for a path of a namespace. */
  keyOf(path: readonly string[]): Key {
    return `${this.#token}${JSON.stringify(path.slice(0, -1))}\0${path.at(-1)}`;
  }

  /** Returns the namespace with `prefix`, or a new one for {@link #keep}. Amortised O(1). */
  #at(prefix: string): Namespace {
    if (this.#byPrefix.size >= this.#pruneAt) {
      for (const known of this.#byPrefix.keys()) {
        this.#forget(known);
      }
      this.#pruneAt = KEPT_MAX + 2 * this.#byPrefix.size;
    }
    return this.find(prefix) ?? new Namespace(prefix);
  }

  /** Refers to a namespace: weakly if it is empty and one of many, so that it can be collected. */
  #keep(namespace: Namespace): Namespace {
    const isSpare = namespace.slots.size === 0 && this.#byPrefix.size > KEPT_MAX;
    if (isSpare && namespace.weak === undefined) {
      namespace.weak = weakly(namespace);
      this.#collected?.register(namespace, namespace.prefix);
    }
    this.#byPrefix.set(namespace.prefix, isSpare ? namespace.weak! : namespace);
    return namespace;
  }

  /** Removes the reference to a namespace if that was collected. */
  #forget(prefix: string): void {
    if (this.find(prefix) === undefined) {
      this.#byPrefix.delete(prefix);
    }
  }
}
