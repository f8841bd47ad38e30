/** Steps that affect the whole cache: time, resizing, snapshots, restarts and its channel. */
import { copyFileSync, existsSync } from 'node:fs';
import path from 'node:path';

import { inSpace, isAlive, tagged } from './model.mjs';
import { TAGS } from './plan.mjs';
import { passTime, turn } from './platform.mjs';

export const LIFECYCLE = {
  async wait(_, { variant }) {
    passTime([5, 5, 10, 20, 50, 150][variant % 6]);
  },

  async stopOrStart(_, { cache, variant }) {
    await (variant % 2 === 0 ? cache.stop() : cache.start());
  },

  async resize(world, { cache, variant }) {
    world.maxSize = variant % 10 === 0 ? Infinity : 1 + (variant % (2 * world.plan.room));
    world.leastSize = Math.min(world.leastSize, world.maxSize);
    cache.maxSize = world.maxSize;
  },

  async resetStats(world, { cache, space }) {
    world.interruption = undefined;
    world.counts[space] = {};
    cache.resetStats();
  },

  async dump(world) {
    world.interruption = undefined;
    const bytes = await world.product.dump(world.cache);
    world.snapshot = { entries: [...world.model.held], bytes };
  },

  async restore({ model, snapshot, product, cache }) {
    if (snapshot === undefined) return;
    for (const [name, entry] of snapshot.entries) {
      if (isAlive(entry)) model.write(name, { ...entry, source: 'snapshot', version: undefined });
    }
    await product.load(cache, snapshot.bytes);
  },

  /** The store of `persistIn` begins to fail, or recovers. */
  async outage({ store }) {
    store.isDown = !store.isDown;
  },

  /** A restart: after `close`, or from what was stored when `flush` resolved. */
  async reopen(world, { variant }) {
    const { model, store } = world;
    if (!world.has.persist) return;
    world.interruption = undefined;
    const isCrash = variant % 2 === 1 && (await flush(world));
    if (isCrash && store.folder) continueWithCopy(store);
    store.isDown = isCrash;
    await world.cache.close();
    store.isDown = false;
    for (const load of model.loads.splice(0)) {
      model.origins.set(load.id, { name: load.name, number: model.step.number });
      load.result.resolve(world.values.encode(load.id));
    }
    await turn();
    passTime(5);
    expectRestart(world);
    await world.open();
  },

  /** A change in the other cache on the channel. */
  async peer({ model, peers }, { space, name, key, variant }) {
    const peer = peers?.[space];
    if (peer === undefined) return;
    if (variant < 45) {
      model.delete(name, 'invalidated');
      if (variant < 15) await peer.set(key, 1, { ifAbsent: false });
      else if (variant < 30) await peer.delete(key);
      else await peer.expire(key);
    } else if (variant < 55) {
      const tag = TAGS[variant % TAGS.length];
      model.remove('invalidated', tagged(tag));
      await peer.invalidateTags(tag);
    } else {
      model.remove('cleared', inSpace(space));
      await peer.clear();
    }
  },
};

/** Resolves with whether `flush` succeeds. persistence.md: it "rejects if the store fails". */
async function flush(world) {
  try {
    await world.cache.flush();
    return true;
  } catch (error) {
    world.allow(world.store.isDown ? error.cause : error);
    return false;
  }
}

/** Gives the next cache a copy of the files, which `close` does not change. */
function continueWithCopy(store) {
  for (const suffix of ['', '.tidecache-journal', '.tidecache-replaced']) {
    const from = path.join(store.folder, store.file + suffix);
    if (existsSync(from)) copyFileSync(from, path.join(store.folder, `${store.file + 1}${suffix}`));
  }
  store.file++;
}

/** All entries come back. persistence.md: "An evicted entry may come back after a restart." */
function expectRestart({ model, has }) {
  const restored = { source: 'load', version: undefined };
  // `broadcast`: a new cache drops an entry "if the others have removed it since it was set, or
  // in the same millisecond".
  const mayBeRemoved = (name, entry) => has.channel && model.isRemovedSinceSet(name, entry);
  model.step.removals.push(['invalidated', mayBeRemoved]);
  model.step.isRestart = true;
  model.unreported.clear();
  model.versions.clear();
  for (const [name, entry] of model.evicted) {
    model.write(name, { ...entry, ...restored, hasUnknownTtl: true }, false);
    model.step.undecided.add(name);
  }
  for (const [name, entry] of model.held) {
    if (isAlive(entry)) model.write(name, { ...entry, ...restored });
    if (mayBeRemoved(name, entry)) model.step.undecided.add(name);
  }
  model.held.clear();
}
