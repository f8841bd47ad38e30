/** What `src/ts/local/slots` reads and asks of `src/wasm/local.rs`, by number. */

import type { RemovalReason } from '../../base/types.js';

export * from '../../wasm/numbers/local.js';
export * from '../../wasm/numbers/policies.js';

/** The reasons in the order of their numbers in `src/local/store/entry.rs`. */
export const REASONS: readonly RemovalReason[] = ['evicted', 'expired'];
