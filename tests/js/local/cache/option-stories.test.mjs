/** Each option of the in-process APIs has an observable effect. */
import '../../../lib/untracked.mjs';
import { AROUND } from '../../options/extensions.mjs';
import { HTTP } from '../../options/http-table.mjs';
import { testLocalStories } from '../../options/local.mjs';
import { LRU } from '../../options/lru-table.mjs';
import { testStories } from '../../options/table.mjs';
import { WORKER_ROUTE, WORKERS } from '../../options/workers.mjs';

testLocalStories();
for (const table of Object.values({ ...LRU, ...HTTP, ...AROUND, ...WORKERS })) testStories(table);
testStories(WORKER_ROUTE);
