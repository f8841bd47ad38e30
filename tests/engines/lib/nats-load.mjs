/** A read and write workload on a NATS bucket, with a check that no acknowledged write is lost. */
import assert from 'node:assert/strict';

import { wsconnect } from '@nats-io/nats-core';

import { LONG_TIMEOUT_MS, letTimePass, until } from '../../lib/wait.mjs';
import { readFrom } from './stores.mjs';

const HOUR = 3_600_000;
/** The time between two calls of a worker. */
const PACE_MS = 40;
const encoder = new TextEncoder();
const numberIn = (held) => Number(Buffer.from(held.bytes).toString());

/** A workload on several stores of one bucket. A key has one writer, and a counter has several. */
export class NatsLoad {
  #stores;
  #isOver = false;
  #workers = [];
  /** By key: the last number that was acknowledged, and the last that was sent. */
  written = new Map();
  /** For each counter: the increments that have succeeded, and those whose outcome is unknown. */
  raised = new Map();
  failures = [];
  calls = 0;
  /** The number of reads that returned an older value than was acknowledged before they began. */
  stale = 0;
  longestMs = 0;
  /** The timeout of each call. */
  timeoutMs = LONG_TIMEOUT_MS;

  constructor(stores) {
    this.#stores = stores;
  }

  /**
   * Starts a writer and a reader for each of `keys` keys, and two incrementers for each counter.
   */
  start({ keys = 6, counters = 2 } = {}) {
    for (let at = 0; at < keys; at++) {
      this.written.set(`w${at}`, { acknowledged: -1, sent: -1 });
      this.#workers.push(this.#write(`w${at}`, at), this.#read(`w${at}`, at + 1));
    }
    for (let at = 0; at < counters; at++) {
      this.raised.set(`c${at}`, { surely: 0, perhaps: 0 });
      this.#workers.push(this.#raise(`c${at}`, at), this.#raise(`c${at}`, at + 1));
    }
  }

  /** Resolves when each key and counter has been written more than `count` times. */
  async progress(count) {
    const states = [...this.written.values(), ...this.raised.values()];
    const done = ({ acknowledged, surely }) => acknowledged ?? surely;
    const before = states.map(done);
    await until('all keys are written', () =>
      states.every((one, at) => done(one) > before[at] + count),
    );
  }

  /** Ends the load; resolves when every call has ended. */
  async stop() {
    this.#isOver = true;
    await Promise.all(this.#workers);
  }

  /** Asserts that no acknowledged write is lost, and that no stored value was never sent. */
  async check() {
    const [store] = this.#stores;
    for (const [key, { acknowledged, sent }] of this.written) {
      const held = await readFrom(store, key);
      const found = held === undefined ? -1 : numberIn(held);
      assert.ok(acknowledged >= 0, `${key} was never written`);
      assert.ok(found >= acknowledged && found <= sent, `${key}: ${found} after ${acknowledged}`);
    }
    for (const [key, { surely, perhaps }] of this.raised) {
      const held = await readFrom(store, key);
      const found = numberIn(held);
      assert.ok(surely > 0, `${key} was never raised`);
      const range = `${surely} to ${surely + perhaps}`;
      assert.ok(found >= surely && found <= surely + perhaps, `${key}: ${found}, not ${range}`);
    }
  }

  /** Returns a one-line summary of the calls. */
  summary() {
    return (
      `${this.calls} calls, ${this.failures.length} failed, longest ${Math.round(this.longestMs)} ` +
      `ms, ${this.stale} reads older than a write acknowledged before`
    );
  }

  async #call(store, work) {
    const start = performance.now();
    this.calls++;
    try {
      return await work(store, AbortSignal.timeout(this.timeoutMs));
    } catch (error) {
      this.failures.push(error);
      await letTimePass(PACE_MS);
      return undefined;
    } finally {
      this.longestMs = Math.max(this.longestMs, performance.now() - start);
    }
  }

  #store = (at) => this.#stores[at % this.#stores.length];

  async #write(key, at) {
    const state = this.written.get(key);
    while (!this.#isOver) {
      const number = ++state.sent;
      const done = await this.#call(this.#store(at), (store, signal) =>
        store.put(key, encoder.encode(`${number}`), { flags: 0, ttlMs: HOUR }, signal),
      );
      if (done !== undefined) state.acknowledged = number;
      await letTimePass(PACE_MS);
    }
  }

  async #read(key, at) {
    const state = this.written.get(key);
    while (!this.#isOver) {
      const { acknowledged } = state;
      await this.#call(this.#store(at), async (store, signal) => {
        const held = await readFrom(store, key, signal);
        if ((held === undefined ? -1 : numberIn(held)) < acknowledged) this.stale++;
      });
      await letTimePass(PACE_MS);
    }
  }

  /**
   * Keeps incrementing a counter by compare-and-set. A failed write may still have taken effect.
   */
  async #raise(key, at) {
    const state = this.raised.get(key);
    while (!this.#isOver) {
      const found = await this.#call(this.#store(at), async (store, signal) => [
        await readFrom(store, key, signal),
      ]);
      if (found === undefined) continue;
      const [held] = found;
      const how = held === undefined ? { ifAbsent: true } : { ifVersion: held.version };
      const next = encoder.encode(`${held === undefined ? 1 : numberIn(held) + 1}`);
      const failed = this.failures.length;
      const done = await this.#call(this.#store(at), async (store, signal) => ({
        isStored: await store.put(key, next, { flags: 0, ttlMs: HOUR, ...how }, signal),
      }));
      if (done?.isStored) state.surely++;
      if (done === undefined && this.failures.length > failed) state.perhaps++;
      await letTimePass(PACE_MS);
    }
  }
}

/** Resolves with the JetStream information about a bucket's stream. */
async function streamInfo(servers, bucket) {
  const connection = await wsconnect({ servers: servers.urls });
  try {
    // The request times out while a new stream has no leader yet.
    const ask = () =>
      connection
        .request(`$JS.API.STREAM.INFO.KV_${bucket}`)
        .catch((error) => assert.equal(error.name, 'TimeoutError'));
    return (await until('the stream has a leader', ask)).json();
  } finally {
    await connection.close();
  }
}

/** Runs a load, kills a server that `choose` names, starts it again, and checks the history. */
export async function killUnderLoad(t, { servers, bucket, stores }, choose) {
  const [first] = stores;
  await first.connect();
  const { config, cluster } = await streamInfo(servers, bucket);
  assert.equal(config.num_replicas, 3);
  const load = new NatsLoad(stores);
  load.start();
  t.after(() => load.stop());
  await load.progress(3);
  assert.deepEqual(load.failures, []);
  // Calls may fail from here on. A short timeout ends those that the dead server never answers.
  load.timeoutMs = 2000;
  await load.progress(0);
  const victim = servers.servers.find(({ name }) => choose(name, cluster.leader));
  await victim.stop('SIGKILL');
  const killed = performance.now();
  // If the leader was killed, writes resume only after the others have elected a new one.
  await load.progress(3);
  const resumedMs = Math.round(performance.now() - killed);
  await load.progress(3);
  await victim.start();
  await victim.ready();
  await load.progress(3);
  await load.stop();
  t.diagnostic(`every key written again ${resumedMs} ms after the kill; ${load.summary()}`);
  await load.check();
}
