/** The exports of the entries of the response cache that have the rules of the standard. */

export * from './lite.js';
export type { Duration } from '../../base/types.js';
export { CachePolicy } from '../rules/cache-policy.js';
export type {
  Evaluation,
  PolicyHeaders,
  PolicyObject,
  PolicyOptions,
  PolicyRequest,
  PolicyResponse,
  Revalidation,
} from '../rules/cache-policy.js';
export { init } from './init.js';
export { HttpSemantics } from './strategies.js';
export type { HttpSemanticsOptions } from '../rules/types.js';
export { UndiciStore } from '../storage/undici-store.js';
export type {
  UndiciKey,
  UndiciResult,
  UndiciStoreOptions,
  UndiciValue,
} from '../storage/undici-store.js';
