import { text as unpackText } from '../../../../target/wasm/unpack/inline.js';
import { startSmall } from '../../wasm/module-text.js';

/** What `src/wasm/unpack.rs` exports. */
interface Unpacking {
  readonly memory: WebAssembly.Memory;
  room(): number;
  unpack(): number;
}

/** How far behind the room's beginning the text stands. */
const TEXT = 2 ** 17;

/** Returns the module that `text` holds as `xtask/src/press.rs` packs it; takes milliseconds. */
export function unpack(text: string): Uint8Array<ArrayBuffer> {
  const unpacking = startSmall(unpackText) as Unpacking;
  const { buffer } = unpacking.memory;
  const room = unpacking.room();
  new TextEncoder().encodeInto(text, new Uint8Array(buffer, room + TEXT));
  return new Uint8Array(buffer, room, unpacking.unpack()).slice();
}
