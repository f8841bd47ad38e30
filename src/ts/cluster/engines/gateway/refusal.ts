/** Turns error replies of a gateway into errors of this package. */

import { CacheConnectionError, connectionError } from '../../links/cluster-errors.js';
import { CacheError, CacheSerializationError } from '../../../base/errors.js';
import { ErrorReply, type Reply } from './resp.js';

/** Returns the error for an error reply. */
export function errorOf(refusal: ErrorReply, key?: string): CacheError {
  const about = key === undefined ? {} : { key };
  switch (refusal.kind) {
    case 'FOREIGN':
      return new CacheSerializationError(
        'ERR_CACHE_SERIALIZATION',
        refusal.text.slice('FOREIGN '.length),
        about,
      );
    case 'NOAUTH':
    case 'WRONGPASS':
    case 'NOPERM':
      return new CacheConnectionError(
        'ERR_CACHE_AUTH',
        refusal.kind === 'NOPERM'
          ? 'the token does not open this key or command'
          : 'the gateway does not take the token; give another as the option token',
        about,
      );
    case 'UNSUPPORTED':
      return new CacheError('ERR_CACHE_UNSUPPORTED', refusal.text.slice('UNSUPPORTED '.length));
    case 'BUSY':
      return busy();
    default:
      return connectionError(`the gateway says: ${refusal.text}`);
  }
}

/** Throws unless a reply says which engine a gateway has. */
export function checkEngine(reply: Reply | undefined): void {
  if (reply instanceof Map) {
    return;
  }
  if (reply instanceof ErrorReply && reply.kind !== 'ERR') {
    throw errorOf(reply);
  }
  throw new CacheError(
    'ERR_CACHE_UNSUPPORTED',
    'there is no gateway at this url; start tidecache-node with --engine',
  );
}

/** Returns the error for the status 429. */
export function lockedOut(): CacheConnectionError {
  return connectionError(
    'the gateway got too many wrong tokens from this address; wait ten seconds',
  );
}

/** Returns the error for too many calls at once. */
export function busy(): CacheConnectionError {
  return new CacheConnectionError(
    'ERR_CACHE_BUSY',
    'too many calls are under way to the gateway; wait for some of them',
  );
}
