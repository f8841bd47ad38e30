/** What the two transports to a gateway share: their interface, and the gateway's errors. */

import { CacheError, CacheSerializationError } from '../../../base/errors.js';
import { CacheConnectionError, connectionError } from '../../links/errors.js';
import { ErrorReply, type Argument, type Reply } from '../resp.js';
import type { CallSignal, EngineServer } from '../store.js';

/** What opens a gateway. */
export type Token = undefined | string | (() => Promise<string>);

/** Where a gateway is, and its id. */
export interface GatewayAddress {
  readonly url: string;
  readonly id: string;
}

/** Sends commands to the gateways of one engine, one of which is in use at a time. */
export interface GatewayTransport {
  /** Uses another token from now on, if one is given. */
  takeToken(token: Token): void;
  /** Resolves once the gateway has said what engine it has; rejects if it does not. */
  open(): Promise<unknown>;
  /** Sends a command; an error is a reply too. */
  ask(args: readonly Argument[], signal: CallSignal): Promise<Reply>;
  /** Reports pushes, and each time when some may be lost, until what it returns is called. */
  watch(tell: (parts: readonly Reply[]) => void, lost: () => void): Promise<() => void>;
  /** The gateway in use, as known. */
  server(): EngineServer;
  close(): void;
}

/** Whether a command may be sent twice. */
export function isRead(args: readonly Argument[]): boolean {
  return args[0] === 'TC.FETCH';
}

/** Returns how long a gateway may be silent before another connection is tried for a call. */
export function patienceOf(signal: CallSignal | undefined, sentAt: number, rttMs: number): number {
  return Math.max(250, 4 * rttMs, Math.min(2000, ((signal?.endsAt ?? Infinity) - sentAt) / 2));
}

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
