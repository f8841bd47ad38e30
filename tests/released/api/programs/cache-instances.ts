/** A method that is wrapped on its class caches separate results for each instance. */
import assert from 'node:assert/strict';

import { TTLCache, withCache } from 'tidecache';

const cache = new TTLCache<string>();

class User {
  constructor(readonly name: string) {}

  async greeting(word: string): Promise<string> {
    return `${word} ${this.name}`;
  }
}
const greeting = withCache(cache, User.prototype.greeting);
User.prototype.greeting = greeting;

const [ada, alan] = [new User('Ada'), new User('Alan')];
assert.equal(await ada.greeting('Moin'), 'Moin Ada');
assert.equal(await alan.greeting('Moin'), 'Moin Alan');
assert.equal(await greeting.invalidate('Moin'), true);
assert.equal(cache.size, 0);
