/** The functions that `tidecache/channel` exports. */

import { CacheError, describe, wrongType } from '../../../base/errors.js';
import { once, type Attachable } from '../../../base/extension.js';
import { milliseconds } from '../../../base/inputs.js';
import { checkNames, readFlag, readString } from '../../../base/options.js';
import { outsideRequest } from '../../../base/platform.js';
import type { Duration } from '../../../base/types.js';
import { Member, type CacheChannel } from './member.js';

export { CacheError } from '../../../base/errors.js';
export type { Attachable } from '../../../base/extension.js';
export type { Duration } from '../../../base/types.js';
export type { CacheChannel };

/** Options of a channel. */
export interface ChannelOptions {
  /**
   * Whether a new cache copies the entries of the running caches, up to 16 MiB. It may miss a
   * change that was sent just before it joined. @defaultValue `false`
   */
  warm?: boolean;
  /**
   * How long the first use waits for the entries that `warm` copies: milliseconds, or a string such
   * as `'30s'`.
   * @defaultValue `'500ms'`
   */
  warmTimeout?: Duration;
}

/**
 * Returns a `channel` option for tabs, workers and threads. Caches with the same `name` in an
 * origin or a process receive each other's changes.
 *
 * A new cache drops a stored entry if the others have removed it since it was set, or in the same
 * millisecond. After `expire`, the others drop the key from memory, but its stale value stays in
 * IndexedDB.
 */
export function broadcast(name: string, options?: ChannelOptions): Attachable {
  readString(name, 'name');
  const open = (): CacheChannel => openBroadcast(`tidecache/channel/${name}`);
  return join(open, options, () => openBroadcast(`tidecache/joins/${name}`));
}

/**
 * Returns a `channel` option for a transport that the application provides. Each cache posts a
 * message when it starts, which asks the others for the holds of `invalidating`.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `post` or `onMessage` is missing, or an option
 * is unknown.
 */
export function joinBy(channel: CacheChannel, options?: ChannelOptions): Attachable {
  if (typeof channel?.post !== 'function' || typeof channel.onMessage !== 'function') {
    throw wrongType(`the channel is ${describe(channel)}; pass an object with post and onMessage`);
  }
  return join(() => channel, options);
}

function join(
  open: () => CacheChannel,
  options: ChannelOptions = {},
  openJoins?: () => CacheChannel,
): Attachable {
  checkNames(options, ['warm', 'warmTimeout']);
  const wait = milliseconds(options.warmTimeout ?? '500ms', 'warmTimeout');
  const warmMs = readFlag(options.warm ?? false, 'warm') ? wait : 0;
  return once(() => new Member(open, warmMs, openJoins));
}

/**
 * Opens the channel `name`. It closes when its listener is removed, and keeps no process alive.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: the runtime has no BroadcastChannel.
 */
function openBroadcast(name: string): CacheChannel {
  if (typeof BroadcastChannel === 'undefined') {
    throw new CacheError('ERR_CACHE_UNSUPPORTED', 'this runtime has no BroadcastChannel');
  }
  const channel = outsideRequest(() => new BroadcastChannel(name));
  return {
    post(message) {
      channel.postMessage(message);
    },
    onMessage(listener) {
      channel.onmessage = ({ data }) => {
        listener(data as Uint8Array);
      };
      // Must follow the listener: setting it makes the channel keep a Node process alive.
      (channel as BroadcastChannel & { unref?(): void }).unref?.();
      return () => {
        channel.close();
      };
    },
  };
}
