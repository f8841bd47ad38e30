/** Whole apps in Express. README.md describes the search. */
import { testWholeApps } from './lib/search.mjs';
import { build } from './lib/express.mjs';

testWholeApps('express', build);
