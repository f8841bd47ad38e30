/**
 * The versions that this client has lately removed. A failover or a crash can bring them back.
 *
 * Such a version is a miss here, and `recovery.ts` has it removed again. No other write has that
 * version, so a repeat never harms a newer entry, and needs no clock and no identity of the server.
 *
 * After a failover that has lost nothing, a second plain delete would remove another process's new
 * session or lock. Reading the version costs a pipelined `GETRANGE` in each delete.
 */

import { FORMAT } from '../../../base/format.js';
import { outsideRequest } from '../../../base/platform.js';
import { abortable } from '../../../base/waiting.js';
import { HEADER_BYTES, MARK } from '../../../wasm/numbers/engines.js';
import { isRefusal, messageOf, type RedisLink } from './link.js';
import { RedisScript } from './scripts.js';

/** The size of each of the two generations. */
const GENERATION_MAX = 10_000;
/** How many removals are repeated at a time, and how long they may take. */
const BATCH_SIZE = 128;
const BATCH_MS = 2000;

/** Removes each key that still has the version of the same position. */
const REMOVE_VERSIONS = RedisScript.repeatable(
  'for at, key in ipairs(KEYS) do',
  "  if redis.pcall('GETRANGE', key, 4, 19) == ARGV[at] then redis.call('UNLINK', key) end",
  'end',
  'return 1',
);

interface Removal {
  readonly name: string;
  /** Its bytes as characters, because a reply is a view that would keep its whole packet. */
  readonly version: string;
}

/** The recent removals of all caches on one client. */
export class RecentRemovals {
  readonly #link: RedisLink;
  /** By {@link idOf}. */
  #young = new Map<number, Removal>();
  #old = new Map<number, Removal>();
  /** Those that are to be repeated, the next one last. */
  #due: Removal[] = [];
  /** Whether a script may use keys of several slots. True for a single server until one fails. */
  #joinsSlots: boolean;

  constructor(link: RedisLink) {
    this.#link = link;
    this.#joinsSlots = !link.isCluster;
  }

  get isEmpty(): boolean {
    return this.#young.size + this.#old.size === 0;
  }

  /** Whether {@link repeatSome} has work. */
  get areDue(): boolean {
    return this.#due.length > 0;
  }

  add(name: string, version: Uint8Array): void {
    if (this.#young.size === GENERATION_MAX) {
      this.age();
    }
    this.#young.set(idOf(version), { name, version: charsOf(version) });
  }

  has(version: Uint8Array): boolean {
    if (this.isEmpty) {
      return false;
    }
    const id = idOf(version);
    const found = this.#young.get(id) ?? this.#old.get(id);
    return found !== undefined && found.version === charsOf(version);
  }

  /** Forgets the removals from before the previous call. */
  age(): void {
    this.#old = this.#young;
    this.#young = new Map();
    if (this.isEmpty) {
      this.#due = [];
    }
  }

  /** Makes all of them due. The newest come first, since a replica most likely lacks those. */
  makeDue(): void {
    this.#due = [...this.#old.values(), ...this.#young.values()];
  }

  /** Removes a version that a read has found again. */
  async repeat(name: string, version: Uint8Array, signal: AbortSignal): Promise<undefined> {
    await REMOVE_VERSIONS.run(this.#link, [name], [version], signal);
  }

  /** Repeats a batch of those that are due, and resolves with the errors. What fails stays due. */
  async repeatSome(): Promise<unknown[]> {
    const signal = outsideRequest(() => AbortSignal.timeout(BATCH_MS));
    const batch = this.#due.splice(-BATCH_SIZE);
    const errors: unknown[] = [];
    const send = async (group: readonly Removal[]): Promise<void> => {
      const names = group.map(({ name }) => name);
      const versions = group.map(({ version }) => bytesOf(version));
      try {
        await abortable(REMOVE_VERSIONS.run(this.#link, names, versions, signal), signal);
      } catch (error) {
        errors.push(error);
        // A cluster behind one address.
        const isApart = /CROSSSLOT|same slot/.test(messageOf(error));
        this.#joinsSlots &&= !isApart;
        if (isApart || !isRefusal(error)) {
          this.#due.unshift(...group);
        }
      }
    };
    const groups = this.#joinsSlots ? [batch] : batch.map((removal) => [removal]);
    await Promise.all(groups.map(send));
    return errors;
  }
}

/** Returns the version in the first bytes of a value; `undefined` if they are not a header. */
export function versionIn(head: unknown): Uint8Array | undefined {
  const bytes = head as Uint8Array | null | undefined;
  const isHeader = bytes?.length === HEADER_BYTES && bytes[0] === MARK && bytes[1] === FORMAT;
  return isHeader ? bytes.subarray(4) : undefined;
}

/** Returns 48 of a version's random bits, which are cheaper to look up than its characters. */
function idOf(version: Uint8Array): number {
  let id = 0;
  for (let at = 10; at < 16; at++) {
    id = id * 256 + version[at]!;
  }
  return id;
}

function charsOf(version: Uint8Array): string {
  return Reflect.apply(String.fromCharCode, undefined, version) as string;
}

function bytesOf(chars: string): Uint8Array {
  return Uint8Array.from(chars, (char) => char.charCodeAt(0));
}
