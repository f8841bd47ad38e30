/**
 * The policies of `TTLCache` for responses. They are in a WebAssembly module that only entries for
 * servers contain; `src/wasm/http_slots.rs` is its interface.
 *
 * Policies recognise ids by their hashes. Each index has its own seed, so that no client can choose
 * URLs with equal hashes.
 */

import { text } from '../../../../target/wasm/slots/inline.js';
import { ByteSlots, initSync } from '../../../../target/wasm/slots/slots.js';
import { hashOf } from '../../base/hash.js';
import { readModuleText } from '../../wasm/module-text.js';
import { BYTES, NO_SLOT, REMOVE, RESIZE, TOUCH, VICTIM } from '../../wasm/numbers/http-slots.js';
import { POLICIES } from '../../wasm/numbers/policies.js';
import { wasmModule } from '../../wasm/wasm-module.js';
import type { ByteIndex, IndexLimits } from './ranked-index.js';

const slots = /* @__PURE__ */ Object.assign(/* @__PURE__ */ wasmModule(initSync), {
  moduleSource: () => readModuleText(text),
});

/** The names of the policies. */
export const SLOT_POLICIES: readonly string[] = POLICIES;

/** Returns an index with a policy of the module, or `undefined` if it has none of that name. */
export function openSlots(limits: IndexLimits, policy: string): ByteIndex | undefined {
  const number = SLOT_POLICIES.indexOf(policy);
  return number < 0 ? undefined : new SlotIndex(limits, number);
}

/** An index with a policy of the module. */
class SlotIndex implements ByteIndex {
  readonly #seed = Math.floor(Math.random() * 2 ** 32);
  readonly #slots = new Map<string, number>();
  readonly #ids: (string | undefined)[] = [];
  readonly #core: ByteSlots;

  constructor({ maxBytes, maxEntries }: IndexLimits, policy: number) {
    slots.compileSync();
    this.#core = new ByteSlots(policy, maxBytes, Math.min(maxEntries, 2 ** 32 - 1));
  }

  get bytes(): number {
    return this.#core.act(BYTES, 0, 0);
  }

  put(id: string, weight: number): { stored: boolean; victims: readonly string[] } {
    const held = this.#slots.get(id) ?? NO_SLOT;
    const slot = this.#core.put(held, hashOf(id, this.#seed) >>> 0, weight);
    const victims = this.#forgetVictims();
    if (slot === NO_SLOT) {
      this.#release(held);
    } else {
      this.#slots.set(id, slot);
      this.#ids[slot] = id;
    }
    return { stored: slot !== NO_SLOT, victims };
  }

  touch(id: string): boolean {
    const slot = this.#slots.get(id);
    if (slot === undefined) {
      return false;
    }
    this.#core.act(TOUCH, slot, 0);
    return true;
  }

  delete(id: string): void {
    const slot = this.#slots.get(id);
    if (slot !== undefined) {
      this.#core.act(REMOVE, slot, 0);
      this.#release(slot);
    }
  }

  /** The policy keeps the proportions of its parts. */
  resize(maxBytes: number): readonly string[] {
    this.#core.act(RESIZE, 0, maxBytes);
    return this.#forgetVictims();
  }

  /** Removes the victims of the last call and returns their ids. */
  #forgetVictims(): readonly string[] {
    const victims: string[] = [];
    for (let at = 0, slot; (slot = this.#core.act(VICTIM, at, 0)) !== NO_SLOT; at++) {
      const id = this.#release(slot);
      if (id !== undefined) {
        victims.push(id);
      }
    }
    return victims;
  }

  /** Forgets the id of a slot, if it has one, and returns it. */
  #release(slot: number): string | undefined {
    const id = this.#ids[slot];
    if (id !== undefined) {
      this.#slots.delete(id);
      this.#ids[slot] = undefined;
    }
    return id;
  }
}
