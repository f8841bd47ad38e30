/** An index from keys to slots that uses `Map`. */

import type { KeyIndex } from '../../base/storage.js';

/** The maximum size of a JavaScript `Map`. Adding another entry throws a `RangeError`. */
const MAP_SIZE_MAX = 1 << 24;

/**
 * An index that uses a `Map`, and more of them when one is full. So a cache with more than 2²⁴
 * entries becomes slower, but does not fail.
 */
export class MapIndex implements KeyIndex {
  map = new Map<string, number>();
  full: Map<string, number>[] = [];
  readonly mapSizeMax: number;

  constructor(mapSizeMax = MAP_SIZE_MAX) {
    this.mapSizeMax = mapSizeMax;
  }

  find(key: string): number | undefined {
    let slot = this.map.get(key);
    for (let at = 0; slot === undefined && at < this.full.length; at++) {
      slot = this.full[at]!.get(key);
    }
    return slot;
  }

  put(key: string, slot: number): void {
    if (this.map.size >= this.mapSizeMax) {
      this.full.push(this.map);
      this.map =
        this.full.find((map) => map.size < this.mapSizeMax / 2) ?? new Map<string, number>();
      this.full = this.full.filter((map) => map !== this.map);
    }
    this.map.set(key, slot);
  }

  delete(key: string): void {
    if (!this.map.delete(key)) {
      this.full.some((map) => map.delete(key));
    }
  }

  clear(): void {
    this.map = new Map();
    this.full = [];
  }
}
