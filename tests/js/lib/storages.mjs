/** The same test in virtual time on several storages: `memory`, an `engine` and `nodes`. */
import { load } from '../../lib/package.mjs';
import { virtualTest } from '../../lib/time/virtual-time.mjs';
import { MapStorage } from './map-engine.mjs';
import { test as nodes } from './two-clients.mjs';

const { TTLCache } = await load();
const { DistributedCache } = await load('tidecache/cluster');

/** Here `a` and `b` are the same cache. */
function memory(name, work) {
  virtualTest(name, () => {
    const logged = [];
    const logger = { error: (error) => logged.push(error) };
    const open = (options) => new TTLCache({ logger, ...options });
    const a = open();
    return work({ open, logged, a, b: a });
  });
}

/** Here `open` also takes the `travel` of {@link MapStorage.engine}. */
function engine(name, work) {
  virtualTest(name, () => {
    const [storage, logged] = [new MapStorage(), []];
    const logger = { error: (error) => logged.push(error) };
    const open = (options, travel) =>
      new DistributedCache({ engine: storage.engine(travel), logger, ...options });
    return work({ open, logged, a: open(), b: open() });
  });
}

/** Returns a function that declares a test for each storage, as `test` of two-clients.mjs does. */
export function testOn(...storages) {
  const declare = { memory, engine, nodes };
  return (name, work) => {
    for (const storage of storages) declare[storage](`${name} (${storage})`, work);
  };
}
