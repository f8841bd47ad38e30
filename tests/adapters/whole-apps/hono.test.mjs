/** Whole apps in Hono. README.md describes the search. */
import { testWholeApps } from './lib/search.mjs';
import { build } from './lib/hono.mjs';

testWholeApps('hono', build);
