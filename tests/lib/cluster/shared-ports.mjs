/**
 * Opens and closes caches concurrently on the same `MessagePort`s. It runs in Node and in pages.
 */
import { Random } from '../random.mjs';

const KEYS = Array.from({ length: 40 }, (_, at) => `key ${at}`);

/** Some values are long, so that replies take several frames. */
const valueOf = (key) => key.repeat(key.endsWith('7') ? 9_000 : 1);

/** Stores the keys that {@link comeAndGo} reads. */
export async function fill(cache) {
  await cache.connect();
  await Promise.all(KEYS.map((key) => cache.set(key, valueOf(key))));
}

/**
 * Runs `lanes` series of caches concurrently. Each cache makes bursts of calls, and closes during
 * the last burst. Resolves with the number of correct reads, and with all that went wrong.
 */
export async function comeAndGo({ open, seed, lanes }) {
  const seen = { hits: 0, faults: [] };
  const runLane = async (_, lane) => {
    const random = new Random(seed * lanes + lane);
    for (let life = 0; life < 6 && seen.faults.length === 0; life++) {
      await useAndClose(open(), random, seen);
    }
  };
  await Promise.all(Array.from({ length: lanes }, runLane));
  return seen;
}

async function useAndClose(cache, random, seen) {
  let isClosed = false;
  const call = async () => {
    const isNew = random.happens(0.2);
    const key = isNew ? `new ${random.below(2 ** 32)}` : random.pick(KEYS);
    try {
      if (isNew) await cache.set(key, valueOf(key));
      const value = await cache.get(key);
      if (value === valueOf(key)) seen.hits++;
      else seen.faults.push(`${key} has the value ${value?.slice(0, 20)}`);
    } catch (error) {
      if (!isClosed || error.code !== 'ERR_CACHE_CLOSED') seen.faults.push(String(error));
    }
  };
  const burst = () => Promise.all(Array.from({ length: 1 + random.below(12) }, call));
  for (let left = random.below(5); left > 0; left--) await burst();
  const last = burst();
  for (let left = random.below(20); left > 0; left--) await Promise.resolve();
  isClosed = true;
  await cache.close();
  await last;
}
