/** Each option of nodes, of their clients and of engines makes a difference. */
import { CLUSTER } from './cluster.mjs';
import { ENGINES } from './engines.mjs';
import { testStories } from './table.mjs';

for (const table of Object.values({ ...CLUSTER, ...ENGINES })) testStories(table);
