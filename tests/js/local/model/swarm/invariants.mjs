/** The invariants that hold after each step. Checking them does not affect the eviction policy. */
import { isKeptByError } from './calls.mjs';
import { isAlive, isFresh, keyOf, named, spaceOf } from './model.mjs';

const ALLOW_STALE = { allowStale: true };
/** The counters of `getStats`, with the event or the reason of a removal that each counts. */
const COUNTERS = { hits: 'hit', misses: 'miss', evictions: 'evicted', expirations: 'expired' };

/** Compares the cache with the model, and then updates the model with the cache's own choices. */
export async function checkInvariants(world) {
  checkResults(world);
  await checkDelivery(world);
  const found = await readEntries(world);
  checkReports(world);
  checkBatch(world, found);
  for (const [name, actual] of found) checkName(world, name, actual);
  world.reports = [];
  await checkTotals(world);
  checkSubscribers(world);
  if (world.peers) await checkPeer(world);
  checkUnrelatedCache(world);
}

function checkResults(world) {
  const { model } = world;
  for (const mismatch of model.step.mismatches) world.check(model.step.isMixed, ...mismatch);
  for (const [name, id] of model.step.reads) {
    const isKnown = model.candidates(name).some((entry) => entry.id === id);
    world.check(isKnown, 'a read returns a foreign value', { name, id });
  }
}

/** Checks that no event is delayed until the next call. */
async function checkDelivery(world) {
  const { length } = world.reports;
  await world.cache.has('unused');
  world.check(world.reports.length === length, 'a report is late');
}

/** Reads the entries that may be alive. Reading an expired one would remove it. */
async function readEntries(world) {
  const { held, step } = world.model;
  const found = new Map();
  for (const [name, entry] of [...step.possible, ...held]) {
    if (found.has(name)) continue;
    let actual;
    if (isAlive(entry) || entry !== held.get(name) || step.certain.has(name)) {
      const cache = world.spaces[spaceOf(name)];
      actual = world.has.hooks
        ? await cache.getEntry(keyOf(name), ALLOW_STALE)
        : cache.sync.getEntry(keyOf(name), ALLOW_STALE);
    }
    found.set(name, isKeptByError(world, name, actual) ? undefined : actual);
  }
  return found;
}

/** Each removal is reported once, with a reason that is true. */
function checkReports(world) {
  const { model } = world;
  for (const report of world.reports) {
    const { name, id, reason } = report;
    world.check(model.unreported.get(id) > 0, 'reported twice, or never stored', report);
    model.unreported.set(id, model.unreported.get(id) - 1);
    const isTrue = (entry) => entry.id === id && mayLeave(world, name, entry, reason);
    world.check(model.candidates(name).some(isTrue), `wrongly reported as ${reason}`, report);
  }
}

function mayLeave(world, name, entry, reason) {
  const { model } = world;
  const { removals, possible } = model.step;
  if (removals.some(([asked, matches]) => asked === reason && matches(name, entry))) return true;
  if (reason === 'expired') return !isAlive(entry) || entry.hasUnknownTtl;
  if (reason === 'replaced') return model.mayBeWritten(name);
  if (reason === 'refused') return world.mayRefuseValue(name, entry.id);
  if (reason !== 'evicted') return false;
  return !knowsAllEntries(world) || !fits(world, [...model.held, ...possible]);
}

/** A batch that fits into the cache is cached completely. */
function checkBatch(world, found) {
  const { batch, certain, isMixed } = world.model.step;
  if (isMixed || batch.every((name) => found.get(name))) return;
  const pairs = [...new Set(batch)].map((name) => [name, certain.get(name)]);
  world.check(!fits(world, pairs), 'a batch is incomplete', batch);
}

/** A key has its last value or none, and no value leaves without a report. */
function checkName(world, name, actual) {
  const { model } = world;
  const before = model.held.get(name);
  const expected = model.current(name);
  const isUndecided = model.step.isMixed || model.step.undecided.has(name);
  const id = world.values.decode(actual?.value);
  const allowed = isUndecided ? model.candidates(name) : [expected];
  // The possible results of an `update` differ only in their tags.
  const withId = actual ? allowed.filter((one) => one?.id === id) : [];
  const entry = withId.find(({ tags }) => tags.join() === actual.tags.join()) ?? withId[0];
  world.check(!actual || entry, 'an outdated or foreign entry', { name, id, expected });

  const isReported = (one) => world.reports.some((report) => report.id === one.id);
  const isExpired = before && !actual && !isAlive(before);
  const isUnswept = isExpired && (isUndecided || expected === before) && !isReported(before);
  for (const gone of world.has.reports && !isUnswept ? [before, !isUndecided && expected] : []) {
    world.check(!gone || gone.id === id || isReported(gone), 'a removal is not reported', name);
  }
  const mayEvict = world.leastSize < Infinity || world.mayRefuse;
  world.check(actual || isUndecided || !isAlive(expected) || mayEvict, 'an entry is lost', name);

  if (!isUndecided && model.step.changed.has(name)) model.outdate(named(name));
  if (model.mayBeWritten(name) || expected !== before) {
    for (const load of model.loads) load.mayBeDropped ||= load.name === name;
  }
  if (actual?.state !== 'fresh' || mayHaveMoved(world, name)) {
    world.iterations[spaceOf(name)]?.due.delete(keyOf(name));
  }
  if (entry) {
    checkEntry(world, name, entry, actual, isUndecided);
    return;
  }
  if (!isUnswept) model.held.delete(name);
  const last = isUndecided ? before : expected;
  if (isAlive(last)) model.evicted.set(name, last);
}

/** An entry has its tags and its deadline, and each write gives it a new version. */
function checkEntry(world, name, entry, actual, isUndecided) {
  const { model } = world;
  const { version, expiresAt: until, tags } = actual;
  const details = { name, entry, actual };
  const last = model.versions.get(name)?.last;
  world.check(model.unreported.get(entry.id) > 0, 'reported, but still cached', details);
  world.check(tags.join() === entry.tags.join(), 'tags', details);
  if (!isUndecided) {
    // in-memory.md: `jitter` "shortens each TTL".
    const isOnTime = world.has.jitter ? until < entry.until + 0.01 : until === entry.until;
    world.check(isOnTime || entry.hasUnknownTtl, 'deadline', details);
    world.check((version === last) === (entry.version !== undefined), 'version', details);
    if (entry === model.held.get(name) && until === entry.until) return;
  }
  // After a step with `isMixed`, it is unknown by how much a touched or restored entry slides.
  const hasUnknownTtl = entry.hasUnknownTtl || (isUndecided && entry.slide > 0);
  model.held.set(name, { ...entry, until, version, hasUnknownTtl });
  model.evicted.delete(name);
  if (version !== last) model.versions.set(name, { last: version, earlier: last });
}

/**
 * Whether an open iterator may miss or repeat an entry. `entries`: those "added or removed
 * meanwhile may be missing". Those that a batch rewrites "may be skipped or repeated".
 */
function mayHaveMoved({ model, reports, has }, name) {
  if (model.step.isMixed || model.step.batch.includes(name)) return true;
  return has.reports
    ? reports.some((report) => report.name === name && report.reason !== 'replaced')
    : model.mayBeWritten(name);
}

/** Listings, sizes and weights agree with the entries, and the limits hold. */
async function checkTotals(world) {
  const { model, values } = world;
  const held = [...model.held];
  const alive = held.filter(([, entry]) => isAlive(entry));
  const fresh = alive.filter(([, entry]) => isFresh(entry));
  world.check(alive.length <= (world.has.disabled ? 0 : world.maxSize), 'maxSize is exceeded');
  const spaces = Object.keys(world.spaces);
  const ownOf = (space) => fresh.filter(([name]) => spaceOf(name) === space);
  for (const space of spaces) {
    const { size } = world.spaces[space];
    world.check(size === (space === '' ? fresh : ownOf(space)).length, 'size', { space, size });
  }

  // The remaining checks are slow, so each step runs them on only one namespace or the cache.
  const space = spaces[model.step.number % spaces.length];
  const cache = world.spaces[space];
  const own = ownOf(space);
  const items = await cache.items();
  const isHeld = ([key, value]) => model.held.get(space + key)?.id === values.decode(value);
  world.check(items.length === own.length && items.every(isHeld), 'items', { space, items });

  const stats = cache.getStats();
  const isExact = space !== '' || knowsAllEntries(world);
  const ofCache = isExact ? held : alive;
  const { least, most } = values.totalWeight(space === '' ? ofCache : own);
  const limit = Math.min(world.maxWeight, isExact ? most : Infinity);
  const isInRange = stats.weight > least - 1e-6 && stats.weight < limit + 1e-6;
  world.check(isInRange, 'stats.weight', { space, stats, least, limit });
  world.check(stats.items === cache.size, 'stats.items', { space, stats });
  if (world.has.listeners) checkCounters(world, stats, world.counts[space]);
}

/**
 * The counters agree with the events. `cacheErrors`: an error "counts as an entry for `maxSize`,
 * `evictions` and `expirations`, but its removal emits no event".
 */
function checkCounters(world, stats, events) {
  for (const counter of Object.keys(COUNTERS)) {
    const expected = events[COUNTERS[counter]] ?? 0;
    const mayBeHigher = world.has.cacheErrors && ['evictions', 'expirations'].includes(counter);
    const isRight = mayBeHigher ? stats[counter] >= expected : stats[counter] === expected;
    world.check(isRight, `stats.${counter}`, { stats, expected });
  }
}

function checkSubscribers(world) {
  for (const [name, subscriber] of world.subscribers) {
    const entry = world.model.held.get(name);
    const id = isFresh(entry) ? entry.id : undefined;
    // in-memory.md: "consecutive calls share one reading of the clock", so a timer can be late.
    const mayBeLate = world.has.slow && id === undefined;
    const isInformed = id === subscriber.id || subscriber.wasCalled || mayBeLate;
    world.check(isInformed, 'a subscriber is not called', name);
    Object.assign(subscriber, { id, wasCalled: false });
  }
}

/** The peer has dropped the keys that were changed. It loads them again for the next change. */
async function checkPeer(world) {
  const { changed, isMixed } = world.model.step;
  for (const name of changed) {
    const peer = world.peers[spaceOf(name)];
    const { status } = await peer.getOrSetEntry(keyOf(name), () => 1, { ttl: Infinity });
    world.check(isMixed || status === 'miss', 'the peer keeps an outdated entry', name);
  }
}

/** Another cache in the same WebAssembly memory is intact. */
function checkUnrelatedCache(world) {
  const { sync } = world.unrelated;
  const { number } = world.model.step;
  sync.set(`k${number}`, `v${number}`);
  const oldest = Math.max(1, number - 3);
  const isIntact = sync.peek(`k${oldest}`) === `v${oldest}` && sync.size === number - oldest + 1;
  world.check(isIntact, 'an unrelated cache is damaged');
}

/** Cached errors and entries that expire during their write use room that the model cannot see. */
function knowsAllEntries({ has }) {
  return has.reports && !has.cacheErrors && !has.slow;
}

function fits({ has, values, leastSize, maxWeight }, pairs) {
  return !has.disabled && pairs.length <= leastSize && values.totalWeight(pairs).most <= maxWeight;
}
