/**
 * Keys and tags that cached functions and adapters generate. Their user cannot shorten them, so one
 * that the cache would refuse is replaced by a hash.
 */

import { hasLoneSurrogate } from '../../base/bytes-io.js';
import { sha256 } from '../../base/sha256.js';
import { KEY_BYTES_MAX } from '../../wasm/numbers/wire.js';
import { TAG_BYTES_MAX } from './envelope.js';

const encoder = /* @__PURE__ */ new TextEncoder();

/** Whether a key can be sent in the namespace whose keys begin with `namespace`. */
export function isSendable(namespace: string, key: string): boolean {
  return fits(namespace + key, KEY_BYTES_MAX);
}

/** Returns `key`, which begins with `prefix`, or its hash below that prefix. */
export function fitKey(namespace: string, prefix: string, key: string): string {
  return isSendable(namespace, key) ? key : prefix + hashOf(key);
}

/** Returns `tag` or its hash. */
export function fitTag(tag: string): string {
  return fits(tag, TAG_BYTES_MAX) ? tag : hashOf(tag);
}

function fits(text: string, bytesMax: number): boolean {
  const isShort = 3 * text.length <= bytesMax || encoder.encode(text).length <= bytesMax;
  return isShort && !hasLoneSurrogate(text);
}

/** JSON escapes lone surrogates, which would all be the same in UTF-8. */
function hashOf(text: string): string {
  return `#sha256:${sha256(encoder.encode(JSON.stringify(text)))}`;
}
