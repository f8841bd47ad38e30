/** Sends the same requests to every lane, in simulated time, and counts their outcomes. */

import { TTLCache } from 'tidecache';

import { breathe } from '../shell/breathe';
import { seeded } from '../work/random';
import { Database, type Row } from './database';
import { LANES, type Lane } from './lanes';
import { HOT_KEYS, SAMPLE_MS, SLOW_MS, type Counts, type Order, type Sample } from './protocol';
import { SimulatedTime, TICK_MS } from './simulated-time';

const KEYS = Array.from({ length: HOT_KEYS }, (_, at) => `product/${at}`);

/** A lane with its own cache and its own database. */
class RunningLane {
  readonly cache: TTLCache<Row>;
  readonly #lane: Lane;
  readonly #database = new Database(() => order);
  #counts = noCounts();

  constructor(lane: Lane) {
    this.#lane = lane;
    this.cache = new TTLCache<Row>(lane.cacheOptions);
    // Without a listener, the cache logs a refresh that fails in the background.
    this.cache.on('error', () => undefined);
  }

  async request(key: string): Promise<void> {
    const begun = Date.now();
    try {
      const { readAt } = await this.#lane.read(this.cache, this.#database, key);
      this.#counts.oldestMs = Math.max(this.#counts.oldestMs ?? 0, Date.now() - readAt);
    } catch {
      this.#counts.failed++;
    }
    if (Date.now() - begun > SLOW_MS) {
      this.#counts.slow++;
    }
  }

  notePeak(): void {
    this.#counts.peak = Math.max(this.#counts.peak, this.#database.pending);
  }

  /** Returns the counts and resets them. */
  takeCounts(): Counts {
    const counts = { ...this.#counts, queries: this.#database.queries };
    this.#database.queries = 0;
    this.#counts = noCounts();
    return counts;
  }
}

function noCounts(): Counts {
  return { queries: 0, peak: 0, slow: 0, failed: 0, oldestMs: undefined };
}

const time = new SimulatedTime();
const lanes = LANES.map((lane) => new RunningLane(lane));
const random = seeded(7);
/** The latest order. The panel sends the next one only when it has its answer. */
let order: Order;
/** The fraction of a request that was left at the last tick. */
let owed = 0;

async function runSample(): Promise<Sample> {
  for (let passed = 0; passed < SAMPLE_MS; passed += TICK_MS) {
    await time.tick();
    owed += (order.requestsPerSecond * TICK_MS) / 1000;
    for (; owed >= 1; owed--) {
      const key = KEYS[Math.floor(random() * KEYS.length)]!;
      lanes.forEach((lane) => void lane.request(key));
    }
    // Hits are answered, and misses reach their databases, before more time passes.
    await breathe();
    for (const lane of lanes) {
      lane.notePeak();
    }
  }
  return lanes.map((lane) => lane.takeCounts());
}

async function runOrder(): Promise<void> {
  if (order.expires) {
    await Promise.all(lanes.flatMap(({ cache }) => KEYS.map((key) => cache.expire(key))));
  }
  const samples: Sample[] = [];
  while (samples.length < order.samples) {
    samples.push(await runSample());
  }
  postMessage(samples);
}

addEventListener('message', ({ data }: MessageEvent<Order>) => {
  order = data;
  runOrder().catch(reportError);
});
