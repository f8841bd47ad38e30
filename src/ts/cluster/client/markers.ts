/**
 * Tags in a cluster. Each tag in use has a *marker*: an ordinary entry with a random token. An
 * entry records the tokens of its tags, and is valid only while every marker still has its token.
 * Invalidating a tag deletes its marker. So an evicted or lost marker causes a miss, no list of
 * keys grows, and a full engine can still invalidate.
 *
 * A marker's name is `t` and a tag, `n` and the path of a namespace, or `ANY_TAG`.
 */

import { pause } from '../../base/waiting.js';
import { READ_ONE } from '../../wasm/numbers/client.js';
import { SPARE_MS } from '../../wasm/numbers/envelope.js';
import { CacheConnectionError } from '../links/errors.js';
import type { Backend, EncodedKey, FoundEntry } from './backend.js';
import { readReading } from './call-options.js';
import { mapLimited, SharedCalls } from './concurrency.js';
import { TOKEN_BYTES, viewOf, type Tokens } from './envelope.js';
import { COPY_MS_MAX, type NearCopies } from './near.js';
import type { Reading } from './options.js';
import { encodedKey, type Settings } from './settings.js';

/** The token of a tag that could not be confirmed. An entry with it is never valid. */
export const VOID = 0n;

/** How many writes of a marker may lose before it is taken as it is, and the pause between. */
const [TRIES, RETRY_MS] = [3, 10];

/** Reads of markers that were sent together with that of an entry. */
export type MarkerReads = ReadonlyMap<string, Promise<bigint>>;

/** The markers of one client. */
export class Markers {
  readonly #backend: Backend;
  readonly #settings: Settings<unknown>;
  readonly #near: NearCopies<unknown> | undefined;
  readonly #reads = new SharedCalls<FoundEntry | undefined>(true);
  readonly #writes: SharedCalls<bigint>;

  constructor(
    backend: Backend,
    settings: Settings<unknown>,
    near: NearCopies<unknown> | undefined,
  ) {
    this.#backend = backend;
    this.#settings = settings;
    this.#near = near;
    this.#writes = new SharedCalls(settings.isolatesRequests);
  }

  /** Starts to read the markers that an entry should have. A failed read is repeated later. */
  readAhead(names: readonly string[], reading: Reading): MarkerReads | undefined {
    return names.length === 0
      ? undefined
      : new Map(names.map((name) => [name, this.#current(name, reading).catch(() => VOID)]));
  }

  /** Resolves with whether all markers still have these tokens. */
  async areCurrent(tokens: Tokens, reading: Reading, ahead?: MarkerReads): Promise<boolean> {
    const unconfirmed: [string, bigint][] = [];
    for (const [name, token] of tokens) {
      if (token === VOID) {
        return false;
      }
      // A marker that was read ahead may be older than the entry.
      if ((await ahead?.get(name)) !== token) {
        unconfirmed.push([name, token]);
      }
    }
    const isCurrent = async ([name, token]: [string, bigint]): Promise<boolean> =>
      (await this.#current(name, reading)) === token;
    return unconfirmed.length === 0 || (await mapLimited(unconfirmed, isCurrent)).every(Boolean);
  }

  /** Whether near copies confirm all these tokens. Sends nothing. */
  areCopied(tokens: Tokens): boolean {
    for (const [name, token] of tokens) {
      if (this.#copy(name) !== token) {
        return false;
      }
    }
    return true;
  }

  /**
   * Resolves with the tokens for an entry that lives `lifeMs`. Creates missing markers, and extends
   * those that would end too early. Rejects if a marker cannot be read.
   */
  async tokens(
    names: readonly string[],
    lifeMs: number,
    timeout: number,
  ): Promise<Map<string, bigint>> {
    const reading = readReading(this.#settings, { timeout });
    const pair = async (name: string) => [name, await this.#token(name, lifeMs, reading)] as const;
    return new Map(await mapLimited(names, pair));
  }

  /** Deletes markers; resolves with how many there were. */
  async delete(names: readonly string[], timeout: number): Promise<number> {
    const held = await mapLimited(names, (name) => this.#backend.delete(this.#key(name), timeout));
    return held.filter(Boolean).length;
  }

  #key(name: string): EncodedKey {
    return encodedKey(this.#settings.stem + name);
  }

  #copy(name: string): bigint | undefined {
    const copy = this.#near?.markers.get(this.#settings.stem + name);
    const isValid = copy && copy.until > this.#backend.now() && this.#backend.hasValidCopy(copy);
    return isValid === true ? copy.token : undefined;
  }

  async #current(name: string, reading: Reading): Promise<bigint> {
    const copy = reading.consistency === READ_ONE ? this.#copy(name) : undefined;
    return copy ?? tokenOf((await this.#read(name, reading))?.value);
  }

  /** Reads a marker; calls in the same turn share the read. */
  #read(name: string, reading: Reading): Promise<FoundEntry | undefined> {
    const read = async (): Promise<FoundEntry | undefined> => {
      const key = this.#key(name);
      const copyMsOf = this.#near && this.#backend.watchRead(key, reading);
      let found: FoundEntry | undefined;
      try {
        return (found = await this.#backend.get(key, reading));
      } finally {
        const copyMs = Math.min(copyMsOf?.(found) ?? 0, COPY_MS_MAX);
        if (copyMs > 0) {
          const until = this.#backend.now() + copyMs;
          this.#near?.keepMarker({ ...key, token: tokenOf(found?.value), until });
        }
      }
    };
    return this.#reads.join(`${reading.consistency} ${reading.timeout} ${name}`, read).call.result;
  }

  async #token(name: string, lifeMs: number, reading: Reading): Promise<bigint> {
    const ttl = Math.min(2 * lifeMs + SPARE_MS, this.#settings.lifeMax);
    // Where `maxTtl` cuts the TTL, it is extended only after a sixteenth has passed.
    const neededMs = Math.min(lifeMs + SPARE_MS / 2, (ttl * 15) / 16);
    for (let tries = 0; ;) {
      const found = await this.#read(name, reading);
      if (tries === TRIES || (found && found.expiresAtMs >= this.#backend.now() + neededMs)) {
        return tokenOf(found?.value);
      }
      const { call, isFirst } = this.#writes.join(name, () =>
        found === undefined
          ? this.#create(this.#key(name), ttl, reading.timeout)
          : this.#extend(this.#key(name), found, ttl, reading.timeout),
      );
      try {
        const token = await call.result;
        // The write of another call may have had a shorter TTL.
        if (isFirst && token !== VOID) {
          return token;
        }
        tries += token === VOID ? 1 : 0;
      } catch (error) {
        // An engine that is full or read-only still serves what it has.
        if (error instanceof CacheConnectionError) {
          return tokenOf(found?.value);
        }
        throw error;
      }
    }
  }

  /** A marker is loaded like a value: a plain write could act twice and restore a deleted token. */
  async #create(key: EncodedKey, ttl: number, timeout: number): Promise<bigint> {
    const lease = await this.#backend.load(key, timeout, true);
    if (lease === 'taken' || 'value' in lease) {
      return VOID;
    }
    const bytes = crypto.getRandomValues(new Uint8Array(TOKEN_BYTES));
    try {
      if (await this.#backend.fill(lease, { ...key, bytes, flags: 0 }, ttl, timeout)) {
        return tokenOf(bytes);
      }
    } finally {
      this.#backend.release(lease);
    }
    // Nodes store no loaded value while they warm up, or just after a change by a faster clock.
    await Promise.all([this.#backend.connect(), pause(RETRY_MS)]);
    return VOID;
  }

  /** `touch` would stop at `maxTtl` after the marker was created. */
  async #extend(key: EncodedKey, found: FoundEntry, ttl: number, timeout: number): Promise<bigint> {
    const entry = { ...key, bytes: found.value, flags: 0 };
    const isExtended = await this.#backend.replace(found, entry, ttl, 'marker', timeout);
    return isExtended ? tokenOf(found.value) : VOID;
  }
}

function tokenOf(bytes: Uint8Array | undefined): bigint {
  return bytes?.length === TOKEN_BYTES ? viewOf(bytes).getBigUint64(0) : VOID;
}
