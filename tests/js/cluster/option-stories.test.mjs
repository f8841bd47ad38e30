/** Each option of nodes, their clients and engines has an observable effect. */
import '../../lib/untracked.mjs';
import { CLUSTER } from '../options/cluster.mjs';
import { ENGINES } from '../options/engines.mjs';
import { testStories } from '../options/table.mjs';

for (const table of Object.values({ ...CLUSTER, ...ENGINES })) testStories(table);
