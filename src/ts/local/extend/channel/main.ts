/** The functions that `tidecache/channel` exports. */

import { once, type Attachable } from '../../../base/extension.js';
import { milliseconds } from '../../../base/inputs.js';
import { describe, wrongType } from '../../../base/errors.js';
import { checkNames, readFlag, readString } from '../../../base/options.js';
import { openBroadcast } from './broadcast.js';
import { Member } from './member.js';
import type { CacheChannel, ChannelOptions } from './types.js';

export { CacheError } from '../../../base/errors.js';
export type { Attachable } from '../../../base/extension.js';
export type { Duration } from '../../../base/types.js';
export type { CacheChannel, ChannelOptions } from './types.js';

/**
 * Returns a `channel` option for tabs, workers and threads. Caches with the same `name` in an
 * origin or a process receive each other's changes.
 */
export function broadcast(name: string, options?: ChannelOptions): Attachable {
  readString(name, 'name');
  return join(() => openBroadcast(`tidecache/channel/${name}`), options);
}

/**
 * Returns a `channel` option for a transport that the program provides.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `post` or `onMessage` is missing, or an option
 * is unknown.
 */
export function joinBy(channel: CacheChannel, options?: ChannelOptions): Attachable {
  if (typeof channel?.post !== 'function' || typeof channel.onMessage !== 'function') {
    throw wrongType(`the channel is ${describe(channel)}; give an object with post and onMessage`);
  }
  return join(() => channel, options);
}

function join(open: () => CacheChannel, options: ChannelOptions = {}): Attachable {
  checkNames(options, ['warm', 'warmTimeout']);
  const wait = Math.min(milliseconds(options.warmTimeout ?? '500ms', 'warmTimeout'), 2 ** 31 - 1);
  const warmMs = readFlag(options.warm ?? false, 'warm') ? wait : 0;
  return once(() => new Member(open, warmMs));
}
