/** A randomized test of whole Hono apps, with and without a cache. See README.md. */
import { testWholeApps } from './lib/search.mjs';
import { build } from './lib/hono.mjs';

testWholeApps('hono', build);
