/** The options `token` and `tokenFor` of nodes and gateways. */

import { kindOf, wrongType } from '../../base/errors.js';
import { plainToken } from '../../base/inputs.js';
import { within } from '../../base/waiting.js';
import { HANDSHAKE_MS } from '../../wasm/numbers/timing.js';
import { CacheConnectionError, NO_TOKEN } from './errors.js';
import type { DistributedOptions, TokenTarget } from './types.js';

/** A token, or a function that returns the token for a node or gateway. */
export type Token = undefined | string | ((target: TokenTarget) => Promise<string>);

/** Returns whichever of the two options is set. No message shows a value: it may be a secret. */
export function tokenOption(
  options: Pick<DistributedOptions<unknown>, 'token' | 'tokenFor'>,
): Token {
  const { token, tokenFor } = options;
  if (tokenFor === undefined) {
    // It gets no argument, since it may have optional parameters of its own.
    return typeof token === 'function' ? () => token() : token;
  }
  if (typeof tokenFor !== 'function') {
    throw wrongType(`tokenFor is ${kindOf(tokenFor)}; pass a function, or use the option token`);
  }
  if (token !== undefined) {
    throw wrongType('token and tokenFor are both set; pass one of them');
  }
  return async ({ id, address }) => {
    let text: string | undefined;
    let cause: unknown;
    try {
      // Asking a silent gateway for a ticket must not hold up the failover for ever.
      text = plainToken(await within(HANDSHAKE_MS, Promise.resolve(tokenFor({ id, address }))));
    } catch (error) {
      cause = error;
    }
    if (text === undefined) {
      // The message of the cause may quote the ticket.
      throw new CacheConnectionError('ERR_CACHE_CONNECTION', NO_TOKEN, { cause });
    }
    return text;
  };
}
