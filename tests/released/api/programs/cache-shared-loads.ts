/** With `clone`, callers that share a load get separate copies of the value. */
import assert from 'node:assert/strict';

import { TTLCache } from 'tidecache';

const users = new TTLCache<{ roles: string[] }>({ clone: true });
const load = async () => ({ roles: ['user'] });
const [mine, yours] = await Promise.all([users.getOrSet('ada', load), users.getOrSet('ada', load)]);
mine.roles.push('admin');
assert.deepEqual(yours.roles, ['user']);
assert.deepEqual((await users.get('ada'))?.roles, ['user']);
