/** A channel between caches that uses `BroadcastChannel`. */

import { CacheError } from '../../../base/errors.js';
import type { CacheChannel } from './types.js';

/**
 * Opens the channel `name`. It closes when its listener is removed, and keeps no process alive.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: the runtime has no BroadcastChannel.
 */
export function openBroadcast(name: string): CacheChannel {
  if (typeof BroadcastChannel === 'undefined') {
    throw new CacheError('ERR_CACHE_UNSUPPORTED', 'this runtime has no BroadcastChannel');
  }
  const channel = new BroadcastChannel(name);
  return {
    post(message) {
      channel.postMessage(message);
    },
    onMessage(listener) {
      channel.onmessage = ({ data }) => {
        listener(data as Uint8Array);
      };
      // After the listener was set, because that makes the channel keep a Node process alive.
      (channel as BroadcastChannel & { unref?(): void }).unref?.();
      return () => {
        channel.close();
      };
    },
  };
}
