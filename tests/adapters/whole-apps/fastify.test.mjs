/** Whole apps in Fastify. README.md describes the search. */
import { testWholeApps } from './lib/search.mjs';
import { build } from './lib/fastify.mjs';

testWholeApps('fastify', build);
