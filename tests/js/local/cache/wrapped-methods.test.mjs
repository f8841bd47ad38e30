/** `withCache` on methods: one instance never gets the result of another. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { untilCollected } from '../../../lib/garbage.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { deferred, turn } from '../../../lib/tools.mjs';

const { TTLCache, withCache } = await load();
const { persistIn } = await load('tidecache/persist');

/** Returns a class whose method `find` is wrapped, and the list of its runs. */
function makeUsers(cache, options, wrap = withCache) {
  const runs = [];
  class Users {
    constructor(name) {
      this.name = name;
    }
  }
  Users.prototype.find = wrap(
    cache,
    async function find(id) {
      runs.push(`${this.name} ${id}`);
      return `${this.name} ${id}`;
    },
    options,
  );
  return { Users, runs };
}

test('each instance has results of its own, and keeps them', async () => {
  const { Users, runs } = makeUsers(new TTLCache());
  const [ada, bob] = [new Users('ada'), new Users('bob')];
  for (let round = 0; round < 2; round++) {
    assert.deepEqual([await ada.find(7), await bob.find(7)], ['ada 7', 'bob 7']);
  }
  assert.deepEqual(runs, ['ada 7', 'bob 7']);
});

test('withCache: subclasses keep separate results, also of a static method', async () => {
  const { Users } = makeUsers(new TTLCache());
  class Admins extends Users {}
  assert.equal(await new Users('ada').find(7), 'ada 7');
  assert.equal(await new Admins('bob').find(7), 'bob 7');
  class Model {}
  Model.all = withCache(new TTLCache(), async function all() {
    return this.name;
  });
  const [Page, User] = [class Page extends Model {}, class User extends Model {}];
  assert.deepEqual(
    [await Model.all(), await Page.all(), await User.all()],
    ['Model', 'Page', 'User'],
  );
});

test('invalidate removes the results of all instances for these arguments', async () => {
  const { Users, runs } = makeUsers(new TTLCache(), { tags: ['users'] });
  const [ada, bob] = [new Users('ada'), new Users('bob')];
  const ask = () => Promise.all([ada.find(7), bob.find(7), ada.find(8)]);
  await ask();
  assert.equal(await ada.find.invalidate(7), true);
  assert.equal(await ada.find.invalidate(7), false);
  await ask();
  assert.deepEqual(runs, ['ada 7', 'bob 7', 'ada 8', 'ada 7', 'bob 7']);
});

test('invalidate keeps the result of a running method from being stored', async () => {
  const cache = new TTLCache();
  const gate = deferred();
  class Slow {}
  Slow.prototype.get = withCache(cache, function get() {
    return this && gate.promise;
  });
  const one = new Slow();
  const call = one.get();
  await turn();
  await Slow.prototype.get.invalidate();
  gate.resolve('old');
  assert.equal(await call, 'old');
  assert.equal(cache.size, 0);
});

test('plain calls, own properties and methods without `this` share their results', async () => {
  let runs = 0;
  async function count() {
    return [this === undefined, ++runs];
  }
  const shared = withCache(new TTLCache(), count);
  await shared();
  for (const self of [undefined, {}, { shared }, [], 5]) {
    assert.deepEqual(await shared.call(self), [true, 1]);
  }
  class Request {}
  Request.prototype.user = withCache(new TTLCache(), async (id) => [id, ++runs]);
  assert.deepEqual(await new Request().user(7), await new Request().user(7));
});

test('with the option key, all instances share their results', async () => {
  const { Users } = makeUsers(new TTLCache(), { key: (id) => `user ${id}` });
  assert.equal(await new Users('ada').find(7), 'ada 7');
  assert.equal(await new Users('bob').find(7), 'ada 7');
});

test('an instance that nobody has any more is collected, though its results are held', async () => {
  const cache = new TTLCache();
  const { Users } = makeUsers(cache);
  const dropped = await (async () => {
    const ada = new Users('ada');
    await ada.find(7);
    return new WeakRef(ada);
  })();
  await untilCollected('the instance', [dropped]);
  assert.equal(cache.size, 1);
});

test('after a restart with persist, no instance gets the results of an old one', async () => {
  let snapshot;
  const store = { read: async () => snapshot, write: async (bytes) => void (snapshot = bytes) };
  const results = [];
  for (const name of ['ada', 'bob']) {
    const entry = await loadFresh();
    const cache = new entry.TTLCache({ persist: persistIn(store) });
    const { Users } = makeUsers(cache, { keyPrefix: 'find' }, entry.withCache);
    results.push(await new Users(name).find(7));
    await cache.close();
  }
  assert.deepEqual(results, ['ada 7', 'bob 7']);
});
