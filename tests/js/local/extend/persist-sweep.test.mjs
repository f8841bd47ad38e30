/** `file` when any one call of the disk fails. A model says what a restart may find. */
import assert from 'node:assert/strict';
import { chmodSync, existsSync, readdirSync, readFileSync, statSync, utimesSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { forSeeds } from '../../../lib/random.mjs';
import { turn } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';
import { newFolder, removeFolder, sweepDisk } from '../../lib/disk-sweep.mjs';

const { TTLCache } = await load();
const { file } = await load('tidecache/persist');

// A cache mistakes the leftovers of a failed call for another process's writes, and warns.
test.mock.method(console, 'warn', () => undefined);

/** Enough entries for a journal. */
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);
/** The steps of the first seed. Others draw theirs from these. */
const STEPS = [
  ...['set', 'flush', 'delete', 'set', 'tag', 'delete', 'setAll', 'flush'],
  ...['together', 'clear', 'setAll', 'flush', 'delete', 'set'],
  ...['syncDelete', 'setAll', 'setTwice', 'flush', 'syncClear', 'set'],
];
const HAS_MODES = process.platform !== 'win32';

const valueOf = (key, version) => `<${key}#${version}>`.padEnd(200, '.');
const tagOf = (key) => `tag${key.slice(1) % 7}`;
const textOf = (entries) =>
  Array.from(entries, ([, value]) => value.replace(/\.+$/, ''))
    .sort()
    .join('');
const filesIn = (folder) =>
  existsSync(folder) ? readdirSync(folder).map((name) => path.join(folder, name)) : [];

function open(folder, onError = () => {}) {
  const persist = file(path.join(folder, 'cache.bin'), { delay: ENDLESS_TIMEOUT_MS });
  const cache = new TTLCache({ persist, defaultTtl: '1d' });
  cache.on('error', onError);
  return cache;
}

/** Resolves with a folder that has a private snapshot and a killed process's journal. */
async function prepare() {
  const folder = newFolder();
  const cache = open(folder, assert.fail);
  for (const key of KEYS) await cache.set(key, valueOf(key, 0), { tags: [tagOf(key)] });
  await cache.flush();
  chmodSync(path.join(folder, 'cache.bin'), 0o600);
  await cache.delete(KEYS[0]);
  const start = newFolder(folder);
  await cache.close();
  return start;
}

/** A cache on a failing disk, and its model. */
class Run {
  #trial;
  #cache;
  #errors = 0;
  #version = 0;
  #model = new Map(KEYS.slice(1).map((key) => [key, valueOf(key, 0)]));
  /** The states that a restart may find: the last acknowledged one, and each later one. */
  #allowed = [new Map(this.#model)];
  /** The keys that were changed since the first of those states. They may be missing. */
  #changed = new Set();
  /** The values that a call has replaced or removed without a warning. They must not return. */
  #outdated = new Set();
  #warnings = 0;
  #isRefused = false;

  constructor(trial) {
    this.#trial = trial;
    this.#cache = open(trial.folder, ({ error }) => {
      if (error.message.includes('a kill before the next write')) this.#warnings++;
      else this.#errors++;
    });
  }

  async play(steps) {
    const trial = this.#trial;
    await this.#cache.start();
    // docs/caching/persistence.md: with a file that it cannot read, the cache saves nothing.
    this.#isRefused = this.#errors > 0;
    if (this.#isRefused || (trial.fault.deletesFolder && this.#cache.size === 0)) {
      this.#remove(KEYS);
    }
    for (const [kind, key] of steps) {
      await this.#step(kind, key);
      assert.equal(textOf(this.#cache.sync.entries()), textOf(this.#model), 'the memory is wrong');
      // Two more steps show the recovery.
      const isChecked = trial.hasFailed ? trial.stepsLeft > -2 : trial.isControl;
      if (isChecked) await this.checkRestart();
      if (trial.hasFailed) trial.isHealed = --trial.stepsLeft <= 0;
    }
    if (trial.hasFailed && trial.stepsLeft !== Infinity) {
      trial.isHealed = true;
      if (!this.#isRefused) await this.#cache.flush();
    }
    await this.#step('close');
    await this.checkRestart();
  }

  /** Checks what a process finds that starts much later. */
  async checkRestart() {
    const copy = newFolder(this.#trial.folder);
    for (const name of filesIn(copy)) utimesSync(name, 1, 1);
    const cache = open(copy);
    const found = new Map(await cache.items());
    const isDeleted = this.#trial.fault.deletesFolder && found.size === 0;
    const mayBeMissing = (key) => !found.has(key) && this.#changed.has(key);
    const isFound = (state) =>
      KEYS.every((key) => found.get(key) === state.get(key) || mayBeMissing(key));
    assert.ok(isDeleted || this.#allowed.some(isFound), 'a restart finds an outdated state');
    const returned = [...found].filter(([, value]) => this.#outdated.has(value));
    assert.equal(textOf(returned), '', 'a replaced value returns');
    assert.ok(!filesIn(copy).some((name) => name.endsWith('.draft')), 'a draft outlives a restart');
    await cache.close();
    removeFolder(copy);
  }

  async #step(kind, key) {
    const { disk, folder } = this.#trial;
    const [errors, before] = [this.#errors, [...this.#model]];
    await this[kind](key);
    // A process that was killed in a synchronous call gets no further.
    if (disk.isDead) await new Promise(() => {});
    const isSaved = !this.#isRefused && this.#errors === errors && !/^(set|sync)/.test(kind);
    if (isSaved) {
      this.#allowed = [new Map(this.#model)];
      this.#changed.clear();
      this.#warnings = 0;
    }
    for (const [one, value] of this.#isRefused || this.#warnings > 0 ? [] : before) {
      if (this.#model.get(one) !== value) this.#outdated.add(value);
    }
    if (isSaved && kind === 'clear') {
      // A shorter text would also turn up in random bytes, such as a checksum.
      const hasValues = (name) => /<k\d+#\d+>/.test(readFileSync(name, 'latin1'));
      assert.ok(!filesIn(folder).some(hasValues), 'cleared bytes stay');
    }
    if (HAS_MODES) {
      const isShared = (name) => statSync(name).mode & 0o077;
      assert.ok(!filesIn(folder).some(isShared), 'others can read a private file');
    }
  }

  #remove(keys) {
    for (const key of keys) {
      this.#model.delete(key);
      this.#changed.add(key);
    }
    this.#allowed.push(new Map(this.#model));
  }

  set(key) {
    this.#model.set(key, valueOf(key, ++this.#version));
    this.#changed.add(key);
    this.#allowed.push(new Map(this.#model));
    return this.#cache.set(key, this.#model.get(key), { tags: [tagOf(key)] });
  }

  setAll() {
    return Promise.all(KEYS.map((key) => this.set(key)));
  }

  /** The second value comes while the first is being written. */
  setTwice(key) {
    const later = turn().then(() => this.set(key));
    return Promise.all([this.set(key), this.flush(), later]);
  }

  syncDelete(key) {
    this.#remove([key]);
    this.#cache.sync.delete(key);
  }

  syncClear() {
    this.#remove(KEYS);
    this.#cache.sync.clear();
  }

  flush() {
    return this.#cache.flush().catch(() => this.#errors++);
  }

  delete(key) {
    this.#remove([key]);
    return this.#cache.delete(key);
  }

  tag(key) {
    this.#remove(KEYS.filter((one) => tagOf(one) === tagOf(key)));
    return this.#cache.invalidateTags(tagOf(key));
  }

  clear() {
    this.#remove(KEYS);
    return this.#cache.clear();
  }

  together(key) {
    const later = turn().then(() => this.delete('k2'));
    return Promise.all([this.flush(), this.set(key), this.delete('k1'), later]);
  }

  close() {
    return this.#cache.close();
  }
}

test('file: whichever call of the disk fails, a restart finds what was acknowledged', () =>
  forSeeds(1, async (random, seed) => {
    const steps = STEPS.map((kind) => [seed === 1 ? kind : random.pick(STEPS), random.pick(KEYS)]);
    await sweepDisk(random, await prepare(), (trial) => {
      const run = new Run(trial);
      return Promise.race([run.play(steps), trial.disk.died.then(() => run.checkRestart())]);
    });
  }));
