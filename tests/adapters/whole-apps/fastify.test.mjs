/** Whole apps in Fastify. README.md describes the search. */
import { testDrawnApps, testKnownFaults } from './lib/search.mjs';
import { build } from './lib/fastify.mjs';

testKnownFaults('fastify', build);
testDrawnApps('fastify', build);
