/** In place of `semantics.ts` in `tidecache/http/lite`: without a strategy nothing is cached. */

import { bypass, type Flow } from './flows.js';

/** Passes a request on. */
export const httpSemantics: Flow = (exchange) => bypass(exchange, 'bypass');
