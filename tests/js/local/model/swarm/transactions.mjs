/** Transactions: with a function in one step, or open across many steps. */
import { withDefaultCondition } from './calls.mjs';
import { passTime } from './platform.mjs';
import { PLANNED } from './world.mjs';

const CONFLICT = 'ERR_CACHE_CONFLICT';
const TIMEOUT = 'ERR_CACHE_TRANSACTION_TIMEOUT';

export const TRANSACTIONS = {
  /** One call of the namespace's open transaction. Those of all namespaces interleave. */
  async transactionStep(world, { cache, space, key, id, options, variant }) {
    world.transactions[space] ??= new Transaction(world, space, cache.transaction());
    const open = world.transactions[space];
    if (variant < 28) return open.set(key, id, options);
    if (variant < 38) return open.get(key);
    if (variant < 44) return open.delete(key);
    world.transactions[space] = undefined;
    if (variant === 44) return open.tx.rollback();
    const hasConflict = open.hasConflict();
    const end = await endOf(world, open.tx.commit(), () => open);
    if (end === 'committed') world.expect('a conflict is missed', hasConflict, false);
    if (open.reads.size === 0) world.expect('a conflict without a read', end === CONFLICT, false);
  },

  /** `transaction(work)`. Its first attempt may meet a conflict, time out or throw. */
  async transaction(world, { cache, space, name, key, id, pairs, options, variant }) {
    const trouble = [CONFLICT, CONFLICT, TIMEOUT, 'thrown'][variant % 7];
    const retries = variant % 2;
    const always = { ...options, ifAbsent: false };
    const attempts = [];
    const work = async (tx) => {
      const attempt = new Transaction(world, space, tx);
      attempts.push(attempt);
      if (trouble === CONFLICT && attempts.length === 1) {
        await attempt.get(key);
        world.model.write(name, world.entry(space, id + 1, {}));
        await cache.set(key, world.values.encode(id + 1), { ifAbsent: false });
      }
      for (const pair of pairs) await attempt.set(...pair, always);
      if (trouble === TIMEOUT) passTime(10);
      if (trouble === 'thrown') throw PLANNED;
    };
    const running = cache.transaction(work, { retries, timeout: 10 });
    const end = await endOf(world, running, () => attempts.at(-1));
    if (end === 'too large') return;
    const isRetried = trouble === CONFLICT && retries > 0;
    world.expect('transaction', end, isRetried ? 'committed' : (trouble ?? 'committed'));
    world.expect('attempts', attempts.length, isRetried ? 2 : 1);
  },
};

/** Resolves with how a commit ends. If it succeeds, applies `lastAttempt()` to the model. */
async function endOf(world, commit, lastAttempt) {
  const { model } = world;
  const earlierLoads = [...model.loads];
  try {
    await commit;
  } catch (error) {
    // `commit` throws if "the writes are too heavy for the cache".
    if (error instanceof RangeError && /holds at most/.test(error.message)) return 'too large';
    world.allow(error, CONFLICT, TIMEOUT);
    return error.code ?? 'thrown';
  }
  // The commit does not outdate the loads that its own events have started.
  const later = model.loads.filter((load) => !earlierLoads.includes(load) && !load.isOutdated);
  lastAttempt().apply();
  for (const load of later) load.isOutdated = false;
  return 'committed';
}

/** A transaction of the cache, and what it has read and written. */
class Transaction {
  /** The version of each key at its first read. */
  reads = new Map();
  /** The last `{ id, options }` of each key; `undefined` for a delete. */
  writes = new Map();

  constructor(world, space, tx) {
    this.world = world;
    this.space = space;
    this.tx = tx;
  }

  async get(key) {
    const { model, values } = this.world;
    const expected = this.writes.has(key) ? this.writes.get(key)?.id : model.read(this.space + key);
    this.#noteRead(key);
    this.world.expect('tx.get', values.decode(await this.tx.get(key)), expected);
  }

  async set(key, id, drawn) {
    // A transaction checks versions by itself.
    const options = { ...drawn, ifVersion: undefined };
    const { ifAbsent } = withDefaultCondition(this.world, this.space, options);
    if (ifAbsent) this.#noteRead(key);
    const isStored = await this.tx.set(key, this.world.values.encode(id), options);
    this.world.expect('tx.set', isStored, !(ifAbsent && this.#has(key)));
    if (isStored) this.writes.set(key, { id, options });
  }

  async delete(key) {
    this.#noteRead(key);
    this.world.expect('tx.delete', await this.tx.delete(key), this.#has(key));
    this.writes.set(key, undefined);
  }

  /** Whether a key has certainly changed since it was read. */
  hasConflict() {
    const isChanged = ([key, { step, version }]) =>
      !step.isMixed && this.#fresh(key)?.version !== version;
    return [...this.reads].some(isChanged);
  }

  apply() {
    const { world, space } = this;
    for (const [key, write] of this.writes) {
      if (write === undefined) {
        world.model.delete(space + key);
      } else {
        world.model.write(space + key, world.entry(space, write.id, write.options));
        world.model.step.batch.push(space + key);
      }
    }
  }

  #noteRead(key) {
    if (!this.writes.has(key) && !this.reads.has(key)) {
      this.reads.set(key, { step: this.world.model.step, version: this.#fresh(key)?.version });
    }
  }

  #has(key) {
    return (this.writes.has(key) ? this.writes.get(key) : this.#fresh(key)) !== undefined;
  }

  #fresh(key) {
    return this.world.model.fresh(this.space + key);
  }
}
