/**
 * A driver over a `Map`, optionally with one mistake that authors of drivers are likely to make.
 */
import { setImmediate as turn } from 'node:timers/promises';

/** The mistakes, and words of the rule that `checkDriver` has to name. */
export const MISTAKES = {
  'ignores conditions': /condition is not met/,
  'reads, compares, then writes': /only one of several concurrent writes/,
  'versions count from 1 in each row': /rule 3, "no version comes back/,
  'versions are the time in seconds': /condition is not met|no version comes back/,
  'reads are cached': /bytes come back|rule 1/,
  'expired rows block ifAbsent': /rule 2, .*ifAbsent/,
  'expired rows match ifVersion': /rule 2, .*ifVersion/,
  'TTLs are rounded up to a minute': /rule 2, .*came back as/,
  'keys ignore case': /keys are compared exactly/,
  'keys are cut at 255': /keys are compared exactly/,
  'batches skip misses': /a batch keeps its order.*an array of 99/,
  'clear skips replaced rows': /rule 3, "a removal wins/,
  'values pass through UTF-8': /bytes come back/,
  'stores the whole buffer of a view': /bytes come back.*a view/,
  'errors are misses': /rule 4, .*get resolved/,
  'ignores deadlines': /rule 5/,
  'reads lag behind deletes': /condition is not met|rule 1/,
};

/** Drivers with the same `rows` share a storage. */
export class MemoryDriver {
  isCut = false;
  closes = 0;
  /** The calls so far, as `method key`. */
  calls = [];
  /** Called before a call reaches the storage; it may wait or throw. */
  before = () => {};
  #rows;
  #mistake;
  #seen = new Map();

  constructor(rows = new Map(), mistake = undefined) {
    this.#rows = rows;
    this.#mistake = mistake;
  }

  async get(keys) {
    if (this.#has('errors are misses') && this.isCut) return keys.map(() => undefined);
    await this.#travel('get', keys);
    const found = keys.map((key) => {
      let row = this.#live(key);
      if (this.#has('reads are cached')) row = this.#seen.get(key) ?? row;
      if (this.#has('reads lag behind deletes')) row ??= this.#seen.get(key);
      this.#seen.set(key, this.#has('reads are cached') ? row : this.#live(key));
      return row && { value: row.value, version: row.version, ttl: row.end - Date.now() };
    });
    return this.#has('batches skip misses') ? found.filter(Boolean) : found;
  }

  async set(key, value, write) {
    const { ttl, ifAbsent, ifVersion, deadline } = write;
    await this.#travel('set', key, write);
    if (Date.now() >= deadline && !this.#has('ignores deadlines')) return undefined;
    const seesExpired = this.#has(
      ifAbsent ? 'expired rows block ifAbsent' : 'expired rows match ifVersion',
    );
    const old = seesExpired ? this.#rows.get(this.#idOf(key)) : this.#live(key);
    const isMet = ifAbsent ? !old : ifVersion === undefined || old?.version === ifVersion;
    if (!isMet && !this.#has('ignores conditions')) return undefined;
    if (this.#has('reads, compares, then writes')) await turn();
    const version = this.#versionAfter(old);
    const unit = this.#has('TTLs are rounded up to a minute') ? 60_000 : 1;
    const end = Date.now() + Math.ceil(ttl / unit) * unit;
    this.#rows.set(this.#idOf(key), { value: this.#stored(value), version, end });
    return version;
  }

  async delete(key) {
    await this.#travel('delete', key);
    const hadRow = this.#live(key) !== undefined;
    this.#rows.delete(this.#idOf(key));
    return hadRow;
  }

  async clear() {
    const found = [...this.#rows];
    await this.#travel('clear', '');
    for (const [id, row] of found) {
      const isSkipped = this.#has('clear skips replaced rows') && this.#rows.get(id) !== row;
      if (!isSkipped) this.#rows.delete(id);
    }
  }

  close() {
    this.closes++;
    this.calls.push('close');
  }

  #has(mistake) {
    return this.#mistake === mistake;
  }

  #idOf(key) {
    if (this.#has('keys ignore case')) return key.toLowerCase();
    return this.#has('keys are cut at 255') ? key.slice(0, 255) : key;
  }

  #live(key) {
    const row = this.#rows.get(this.#idOf(key));
    return row?.end > Date.now() ? row : undefined;
  }

  #versionAfter(old) {
    if (this.#has('versions count from 1 in each row')) return `${Number(old?.version ?? 0) + 1}`;
    if (this.#has('versions are the time in seconds')) return `${Math.floor(Date.now() / 1000)}`;
    return crypto.randomUUID();
  }

  #stored(value) {
    if (this.#has('values pass through UTF-8')) return Buffer.from(Buffer.from(value).toString());
    return this.#has('stores the whole buffer of a view') ? new Uint8Array(value.buffer) : value;
  }

  async #travel(method, key, write) {
    this.calls.push(`${method} ${key}`);
    await this.before(method, key, write);
    await turn();
    if (this.isCut) throw new Error('unreachable');
  }
}
