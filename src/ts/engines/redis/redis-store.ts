/**
 * Strings of Redis or Valkey below a prefix as an {@link EngineStore}.
 *
 * One key is one command or one script, run by the server that takes the writes of its slot, on a
 * cluster as on one server. No name of a lease is that of a user's key: 0xFF is in no UTF-8. What a
 * connection has not sent when the caller gives up may act yet.
 */

import { connectionError } from '../../cluster/links/cluster-errors.js';
import { abortable, within } from '../../base/waiting.js';
import { CacheError } from '../../base/errors.js';
import { CacheSerializationError } from '../../base/serialization-error.js';
import type { PutOptions, EngineServer, EngineStore, StoredEntry } from '../engine-store.js';
import { meanOf, Opening } from '../opening.js';
import { unwrapValue, versionBytes, VersionSource, wrapValue } from '../stored-value.js';
import { clearPrefix, LEASE } from './redis-clear.js';
import { messageOf, textOf, type Argument, type RedisLink } from './redis-link.js';
import { KEEP, READ, READ_ONLY, RELEASE, REPLACE } from './redis-script.js';
import { RedisWatch } from './redis-watch.js';

/** The oldest version of the protocol's servers that tells of changes. */
const VERSION_MIN = 6;
/** How long connecting may take, and giving a lease back. */
const OPEN_MS = 5000;
/** When one master has told its version, the others are given this long. */
const OTHER_MASTERS_MS = 250;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The commands of one prefix. */
export class RedisStore implements EngineStore {
  readonly #link: RedisLink;
  readonly #prefix: string;
  readonly #prefixBytes: number;
  readonly #versions = new VersionSource();
  readonly #watches = new Set<RedisWatch>();
  readonly #opening = new Opening(() => this.#probe());
  #rttMs = 0;
  /** Whether the servers take scripts with flags, as far as is known. */
  #takesFlags = true;

  constructor(link: RedisLink, prefix: string) {
    this.#link = link;
    this.#prefix = prefix;
    this.#prefixBytes = encoder.encode(prefix).length;
  }

  async connect(): Promise<void> {
    const limit = AbortSignal.timeout(OPEN_MS);
    try {
      await abortable(this.#opening.get(), limit);
    } catch (error) {
      if (error instanceof CacheError) {
        throw error;
      }
      throw connectionError('no connection to Redis', error);
    }
  }

  async read(keys: readonly string[], signal: AbortSignal): Promise<(StoredEntry | undefined)[]> {
    return this.#opening.within(signal, () =>
      Promise.all(keys.map((key) => this.#readOne(key, signal))),
    );
  }

  async put(
    key: string,
    bytes: Uint8Array,
    how: PutOptions,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { stored, version } = wrapValue(bytes, how.flags, this.#versions);
    const isStored = await this.#opening.within(signal, async () => {
      const name = this.#prefix + key;
      if (how.ifVersion !== undefined) {
        return this.#replace(key, stored, how, signal);
      }
      const args = ['SET', name, stored, ...lifeWords(how.ttlMs)];
      const condition = how.ifAbsent === true ? ['NX'] : [];
      return (await this.#link.send(name, [...args, ...condition], signal)) !== null;
    });
    return isStored ? version : undefined;
  }

  async delete(keys: readonly string[], signal: AbortSignal): Promise<number> {
    const removed = await this.#opening.within(signal, () =>
      Promise.all(
        keys.map((key) =>
          this.#link.send(this.#prefix + key, ['UNLINK', this.#prefix + key], signal),
        ),
      ),
    );
    return removed.reduce<number>((sum, count) => sum + Number(count), 0);
  }

  async touch(key: string, ttlMs: number, signal: AbortSignal): Promise<boolean> {
    const name = this.#prefix + key;
    const touched = await this.#opening.within(signal, () =>
      ttlMs === Infinity
        ? KEEP.run(this.#link, name, [], signal)
        : this.#link.send(name, ['PEXPIRE', name, lifeText(ttlMs)], signal),
    );
    // With `stringNumbers` integers come as text.
    return Number(touched) === 1;
  }

  async clear(signal: AbortSignal): Promise<void> {
    await this.#opening.within(signal, () => clearPrefix(this.#link, this.#prefix, signal));
  }

  async lease(
    key: string,
    ttlMs: number,
    signal: AbortSignal,
  ): Promise<(() => Promise<void>) | undefined> {
    const name = this.#leaseName(key);
    const token = crypto.getRandomValues(new Uint8Array(16));
    const args = ['SET', name, token, 'PX', lifeText(ttlMs), 'NX'];
    const taken = await this.#opening.within(signal, () => this.#link.send(name, args, signal));
    return taken === null
      ? undefined
      : async () => {
          await RELEASE.run(this.#link, name, [token], AbortSignal.timeout(OPEN_MS));
        };
  }

  async watch(listener: (key: string | undefined) => void): Promise<() => Promise<void>> {
    await this.connect();
    const watch = new RedisWatch(this.#link, this.#prefix, (names) => {
      if (names === undefined) {
        listener(undefined);
      }
      for (const name of names ?? []) {
        if (name[this.#prefixBytes] !== LEASE) {
          listener(decoder.decode(name.subarray(this.#prefixBytes)));
        }
      }
    });
    this.#watches.add(watch);
    try {
      await watch.begin();
    } catch (error) {
      this.#watches.delete(watch);
      throw connectionError('Redis does not tell of changes', error);
    }
    return () => {
      this.#watches.delete(watch);
      watch.end();
      return Promise.resolve();
    };
  }

  servers(): readonly EngineServer[] {
    return this.#link.servers().map((server) => ({ ...server, rttMs: this.#rttMs }));
  }

  close(): Promise<void> {
    this.#opening.close();
    for (const watch of this.#watches) {
      watch.end();
    }
    return Promise.resolve();
  }

  async #readOne(key: string, signal: AbortSignal): Promise<StoredEntry | undefined> {
    const start = performance.now();
    let answer: unknown;
    try {
      answer = await this.#runRead(this.#prefix + key, signal);
    } catch (error) {
      throw messageOf(error).includes('WRONGTYPE') ? foreign(key) : error;
    }
    this.#rttMs = meanOf(this.#rttMs, performance.now() - start);
    if (answer === null) {
      return undefined;
    }
    const [stored, leftMs] = answer as [Uint8Array, number | string];
    const left = Number(leftMs);
    // A `Buffer` of the library's is a view on more, and cut otherwise.
    const bytes = new Uint8Array(stored.buffer, stored.byteOffset, stored.length);
    return left === 0
      ? undefined
      : { ...unwrapValue(bytes, key), remainingMs: left < 0 ? Infinity : left };
  }

  async #runRead(name: string, signal: AbortSignal): Promise<unknown> {
    if (this.#takesFlags) {
      try {
        return await READ_ONLY.run(this.#link, name, [], signal);
      } catch (error) {
        // Redis 6 cannot compile the flags.
        if (!messageOf(error).startsWith('ERR ')) {
          throw error;
        }
      }
    }
    const answer = await READ.run(this.#link, name, [], signal);
    this.#takesFlags = false;
    return answer;
  }

  async #replace(
    key: string,
    stored: Uint8Array,
    { ifVersion, ttlMs }: PutOptions,
    signal: AbortSignal,
  ): Promise<boolean> {
    const version = versionBytes(ifVersion!);
    if (version === undefined) {
      return false;
    }
    const life = ttlMs === Infinity ? '' : lifeText(ttlMs);
    const args = [version, stored, life];
    const answer = Number(await REPLACE.run(this.#link, this.#prefix + key, args, signal));
    if (answer === -1) {
      throw foreign(key);
    }
    return answer === 1;
  }

  #leaseName(key: string): Uint8Array {
    const [before, after] = [encoder.encode(this.#prefix), encoder.encode(`lease:${key}`)];
    return new Uint8Array([...before, LEASE, ...after]);
  }

  async #probe(): Promise<void> {
    await this.#link.open();
    const masters = await this.#link.masters();
    // While writes are paused, the hash of an unknown script waits as a write does.
    masters.forEach((master) => {
      READ_ONLY.load(master);
    });
    const asked = masters.map(({ send }) => send(['INFO', 'server']).then(textOf));
    // A dead master does not keep the keys of the others out of reach.
    await firstAnswer(asked);
    const texts = await Promise.all(
      asked.map((text) => within(OTHER_MASTERS_MS, text).catch(() => undefined)),
    );
    for (const [at, text] of texts.entries()) {
      const version = /^redis_version:([\d.]+)/m.exec(text ?? '')?.[1] ?? 'unknown';
      if (text !== undefined && !(Number.parseInt(version) >= VERSION_MIN)) {
        const { id } = masters[at]!;
        throw new CacheError(
          'ERR_CACHE_UNSUPPORTED',
          `the server ${id} has version ${version}; Redis ${VERSION_MIN}.0 or any Valkey is needed`,
        );
      }
    }
  }
}

/** Resolves when one of the requests does; rejects as the first one does if all fail. */
function firstAnswer(asked: readonly Promise<string>[]): Promise<unknown> {
  const settled = Promise.allSettled(asked).then(() => asked[0]);
  return Promise.race([settled, ...asked.map((answer) => answer.catch(() => settled))]);
}

function lifeWords(ttlMs: number): Argument[] {
  return ttlMs === Infinity ? [] : ['PX', lifeText(ttlMs)];
}

/** The servers count whole milliseconds, and add them to a clock of 64 bits. */
function lifeText(ttlMs: number): string {
  return String(Math.min(Math.ceil(ttlMs), Number.MAX_SAFE_INTEGER));
}

function foreign(key: string): CacheSerializationError {
  return new CacheSerializationError(
    'ERR_CACHE_SERIALIZATION',
    'what is stored under this key was written by another program, or by a newer version of this ' +
      'package; give the cache a prefix of its own',
    { key },
  );
}
