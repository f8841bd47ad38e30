/** The numbers of the actions, board fields and policies of `src/wasm/local.rs`. */

import type { RemovalReason } from '../../base/types.js';

export * from '../../wasm/numbers/local.js';
export * from '../../wasm/numbers/policies.js';

/** The reasons in the order of their numbers in `src/local/store/entry.rs`. */
export const REASONS: readonly RemovalReason[] = ['evicted', 'expired'];
