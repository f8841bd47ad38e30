/** Each option of nodes, of their clients and of engines makes a difference. */
import '../../lib/untracked.mjs';
import { CLUSTER } from '../options/cluster.mjs';
import { ENGINES } from '../options/engines.mjs';
import { testStories } from '../options/table.mjs';

for (const table of Object.values({ ...CLUSTER, ...ENGINES })) testStories(table);
