/** Tests in virtual time with clients of one storage, where calls of `a` are late or fail. */
import { load, loadFresh } from '../../lib/package.mjs';
import { virtualTest } from '../../lib/time/virtual-time.mjs';
import { MemoryDriver } from './memory-driver.mjs';

const { DistributedCache } = await load('tidecache/cluster');
const { customEngine } = await loadFresh('engine.js');

/** Declares such a test. `driver` is that of `a`, and `errors` has the codes that `a` reports. */
export function test(name, work, options = () => ({})) {
  virtualTest(name, async (t) => {
    const [rows, errors] = [new Map(), []];
    const open = (own, driver = new MemoryDriver(rows)) =>
      new DistributedCache({ engine: customEngine(driver), logger: { error() {} }, ...own });
    const driver = new MemoryDriver(rows);
    const [a, b] = [open(options(), driver), open()];
    a.on('error', ({ error }) => errors.push(error.code));
    /**
     * From now on, each write of a key that ends in `ending` first awaits the fault `fate(write)`.
     */
    const onWrite = (ending, fate) => {
      driver.before = (method, key, write) =>
        method === 'set' && key.endsWith(ending) && fate(write);
    };
    await work({ t, a, b, open, rows, driver, errors, onWrite });
  });
}

/** Returns a fault that applies only to the call with this number. */
export function only(number, fate) {
  let calls = 0;
  return () => ++calls === number && fate();
}

/** Returns a loader that adds the tag `t`, and then calls `loader`. */
export const addingTag = (loader) => (context) => {
  context.setOptions({ tags: ['t'] });
  return loader(context);
};

/** Marks a loader as `routeCache` does. */
export const ofRoute = (loader) =>
  Object.assign(loader, { [Symbol.for('tidecache.inRequest')]: true });
