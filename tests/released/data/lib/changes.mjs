/** The changes that a journal and the parts in IndexedDB hold. It runs in Node and in pages. */

const LONG = '36500d';

/** Makes the first write, which is long enough for later ones to go to a journal. */
export async function writeFirst(cache) {
  await cache.set('long', '.'.repeat(6000));
  await cache.setMany({ kept: 1, replaced: 1, deleted: 1, back: 1, last: 1 });
  await cache.set('touched', 1, LONG);
  await cache.set('tagged', 1, { tags: ['gone'] });
  await cache.namespace('users').setMany({ ada: 1, alan: 1 });
  await cache.flush();
}

/** Writes each kind of change. The last write holds only the key `last`. */
export async function writeChanges(cache) {
  await cache.set('replaced', 2);
  await cache.set('new 🌊', { at: new Date(0) }, { ttl: LONG, tags: ['stays'] });
  await cache.deleteMany(['deleted', 'back']);
  await cache.invalidateTags('gone');
  await cache.namespace('users').delete('alan');
  await cache.set('back', 2);
  await cache.touch('touched', Infinity);
  await cache.flush();
  await cache.set('last', 2);
  await cache.flush();
}

/** Resolves with what a cache holds of these writes, and closes it. */
export async function readChanges(cache) {
  const errors = [];
  cache.on('error', ({ error }) => errors.push(String(error)));
  const keys = ['kept', 'replaced', 'deleted', 'back', 'last', 'tagged', 'new 🌊'];
  const found = {
    ...Object.fromEntries(await cache.getMany(keys, null)),
    users: await cache.namespace('users').items(),
    touchedEnds: (await cache.getEntry('touched')).expiresAt,
    tags: (await cache.getEntry('new 🌊')).tags,
  };
  await cache.close();
  return { ...found, errors };
}

/** The expected result of {@link readChanges}. */
export const CHANGED = {
  kept: 1,
  replaced: 2,
  deleted: null,
  back: 2,
  last: 2,
  tagged: null,
  'new 🌊': { at: new Date(0) },
  users: [['ada', 1]],
  touchedEnds: Infinity,
  tags: ['stays'],
  errors: [],
};
