/** The numbers of the actions, board fields and policies of `src/wasm/local.rs`. */

export * from '../../wasm/numbers/local.js';
export * from '../../wasm/numbers/policies.js';
