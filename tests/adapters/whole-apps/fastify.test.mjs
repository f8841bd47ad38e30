/** A randomized test of whole Fastify apps, with and without a cache. See README.md. */
import { testWholeApps } from './lib/search.mjs';
import { build } from './lib/fastify.mjs';

testWholeApps('fastify', build);
