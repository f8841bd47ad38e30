/** Each option of what works within one process makes a difference. */
import '../lib/untracked.mjs';
import { AROUND } from './around.mjs';
import { HTTP } from './http-table.mjs';
import { testLocalStories } from './local.mjs';
import { LRU } from './lru-table.mjs';
import { testStories } from './table.mjs';

testLocalStories();
for (const table of Object.values({ ...LRU, ...HTTP, ...AROUND })) testStories(table);
