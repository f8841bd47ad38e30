/** An engine whose rows are in a `Map`, for tests of several clients in virtual time. */
import { MapRows } from '../../lib/cluster/map-rows.mjs';
import { loadFresh } from '../../lib/package.mjs';

const { customEngine } = await loadFresh('engine.js');

/** The storage that the engines of several clients share. */
export class MapStorage extends MapRows {
  /** Returns an engine. Each call first awaits `travel(method)`, which may delay or fail it. */
  engine(travel) {
    return customEngine(this.driver(travel));
  }
}
