/** Wraps the smoke test of contract.mjs in scripts: an ES module, CommonJS, or a workerd module. */
import { contract, NAMES } from './contract.mjs';

const list = NAMES.join(', ');
const print = 'outcome.then((result) => console.log(JSON.stringify(result)));';

/** If the expression `source` is given, the script first calls `init(source)`, as slim requires. */
const body = (source, after) => `${contract}
const outcome = ${source === undefined ? '' : `init(${source}).then(() => `}contract({ ${list} })${
  source === undefined ? '' : ')'
};
${after}
`;

/**
 * Returns an ES module that imports the package from `from` and runs the contract. It begins with
 * `before` and ends with `after`, where `outcome` is a promise of the result.
 */
export const moduleScript = ({ from = 'tidecache', before = '', source, after = print } = {}) =>
  `${before}import { ${list} } from '${from}';\n${body(source, after)}`;

/** Like {@link moduleScript}, but returns a CommonJS script. */
export const commonScript = ({ from = 'tidecache', before = '', source, after = print } = {}) =>
  `${before}const { ${list} } = require('${from}');\n${body(source, after)}`;

/** Returns a module for workerd, whose `fetch` handler responds with the result. */
export const fetchScript = () => `import { ${list} } from 'tidecache';
${contract}
export default {
  async fetch() {
    return Response.json(await contract({ ${list} }));
  },
};
`;

/** A script that checks whether `import` and `require` give the same instance of the package. */
export const BOTH_WAYS = `
import { createRequire } from 'node:module';
import * as imported from 'tidecache';
const required = createRequire(import.meta.url)('tidecache');
const cache = new required.TTLCache();
cache.get(1).catch((error) => {
  console.log(JSON.stringify({
    sameClass: imported.TTLCache === required.TTLCache,
    caught: error instanceof imported.CacheError && error instanceof imported.CacheKeyError,
  }));
});
`;

/** The expected output of {@link BOTH_WAYS}. */
export const ONE = { sameClass: true, caught: true };
