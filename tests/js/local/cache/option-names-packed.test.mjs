/** Every option in the package's type declarations has a scenario in tests/js/options. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { packageFile } from '../../../lib/package.mjs';
import { AROUND } from '../../options/extensions.mjs';
import { CLUSTER } from '../../options/cluster.mjs';
import { declaredOptions } from '../../options/declared.mjs';
import { ENGINES } from '../../options/engines.mjs';
import { HTTP } from '../../options/http-table.mjs';
import { LOCAL } from '../../options/local.mjs';
import { LRU } from '../../options/lru-table.mjs';
import { WORKERS } from '../../options/workers.mjs';

const TABLES = { ...LOCAL, ...LRU, ...HTTP, ...AROUND, ...CLUSTER, ...ENGINES, ...WORKERS };

/** Whether a name is an error class. Applications do not construct those, so they are skipped. */
const isError = (name) => /^Cache\w*Error$/.test(name);
/**
 * Whether a name is a method of `CommonCache`, whose scenarios are listed under the two classes.
 */
const isCommon = (name) => name.startsWith('CommonCache.');
const named = (pairs) =>
  pairs.flatMap(([name, options]) => options.map((option) => `${name}: ${option}`)).sort();

for (const [entry, table] of Object.entries(TABLES)) {
  test(`the option tests cover exactly the options of tidecache/${entry}`, () => {
    const declared = [...declaredOptions(packageFile(`${entry}.d.cts`))];
    const told = Object.entries(table).map(([name, stories]) => [name, Object.keys(stories)]);
    assert.deepEqual(
      named(told),
      named(declared.filter(([name]) => !isError(name) && !isCommon(name))),
    );
  });
}
