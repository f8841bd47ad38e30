/** {@link MapRows} whose drivers have a `listKeys` that is as sloppy as its contract allows. */
import { MapRows } from './map-rows.mjs';

const PAGE_KEYS = 100;

export class ListedRows extends MapRows {
  /** Every key that was ever written. */
  names = new Set();

  /** Returns a driver that ignores the prefix, lists removed keys, and repeats one in each page. */
  driver(travel = () => undefined) {
    const driver = super.driver(travel);
    return {
      ...driver,
      set: (key, ...rest) => {
        this.names.add(key);
        return driver.set(key, ...rest);
      },
      listKeys: async (_prefix, cursor = '0') => {
        await travel('listKeys');
        const end = Number(cursor) + PAGE_KEYS;
        const keys = [...this.names].slice(Number(cursor), end + 1);
        return { keys, cursor: end < this.names.size ? `${end}` : undefined };
      },
    };
  }
}

/** Resolves with the sorted result of `cache.keys(options)`. */
export async function keysOf(cache, options) {
  const keys = [];
  for await (const key of cache.keys(options)) keys.push(key);
  return keys.sort();
}
