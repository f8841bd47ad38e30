/** A randomized test of whole Express apps, with and without a cache. See README.md. */
import { testWholeApps } from './lib/search.mjs';
import { build } from './lib/express.mjs';

testWholeApps('express', build);
