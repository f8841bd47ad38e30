/** Whole apps in Hono. README.md describes the search. */
import { testDrawnApps, testKnownFaults } from './lib/search.mjs';
import { build } from './lib/hono.mjs';

testKnownFaults('hono', build);
testDrawnApps('hono', build);
