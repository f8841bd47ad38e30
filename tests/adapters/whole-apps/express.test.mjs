/** Whole apps in Express. README.md describes the search. */
import { testDrawnApps } from './lib/search.mjs';
import { build } from './lib/express.mjs';

testDrawnApps('express', build);
