/**
 * Stores the entries in a file: a snapshot, and beside it a journal of the writes since.
 *
 * A write appends one record to the journal and syncs it, or folds: it writes a new snapshot to a
 * draft, syncs it, renames it to the file, and removes the journal. A kill leaves an incomplete
 * last record, a draft, or a journal of the previous snapshot. A reader ignores all three.
 *
 * A write folds after a `clear`, at the end, when the journal would outgrow the snapshot or cannot
 * be written, and whenever the files are not exactly as this cache has loaded or left them.
 */

import type { SavedEntry } from '../../../base/extension.js';
import { foreign } from '../../../base/format.js';
import { beginJournal, checkJournal, markOf, newMark, replay } from './journal.js';
import { readSnapshot } from './snapshot.js';
import type { Batch, Target } from './target.js';

interface Handle {
  close(): Promise<void>;
  sync(): Promise<void>;
  writeFile(bytes: Uint8Array): Promise<void>;
}

/** The part of `node:fs/promises` that is used here. */
export interface FileSystem {
  mkdir(path: string, options: { recursive: true }): Promise<unknown>;
  open(path: string, flags: string, mode: number): Promise<Handle>;
  readFile(path: string): Promise<Uint8Array>;
  readdir(path: string): Promise<string[]>;
  rename(from: string, to: string): Promise<void>;
  rm(path: string, options: { force: true }): Promise<void>;
  stat(path: string): Promise<{ ino: number; mode: number; mtimeMs: number; size: number }>;
}

/** The part of `node:path` that is used here. */
export interface Paths {
  basename(path: string): string;
  dirname(path: string): string;
  join(...parts: string[]): string;
  resolve(path: string): string;
}

/** The files as a cache has loaded or left them. */
interface Known {
  /** Changes when the snapshot is replaced. */
  readonly identity: string;
  readonly snapshotBytes: number;
  /** The mark of the snapshot; `undefined` if nothing may be appended. */
  readonly mark: SavedEntry | undefined;
  /** `undefined` if there is no journal. */
  journalBytes: number | undefined;
}

/** Drafts that are younger may still be in use by another process. */
const DRAFT_AGE_MS = 60_000;
const DRAFT = '.draft';
const JOURNAL = '.tidecache-journal';
/** A disk writes no less than this, so a smaller snapshot gains nothing by a journal. */
const BLOCK_BYTES = 4096;

/** Stores the entries at `path`. */
export class FileStore implements Target {
  readonly writes = 'journal';
  readonly path: string;
  readonly #files: FileSystem;
  readonly #paths: Paths;
  readonly #snapshot: string;
  readonly #journal: string;
  #known: Known | undefined;

  constructor(files: FileSystem, paths: Paths, path: string) {
    this.path = path;
    this.#files = files;
    this.#paths = paths;
    // Resolved now, because the program may change its working directory.
    this.#snapshot = paths.resolve(path);
    this.#journal = this.#snapshot + JOURNAL;
  }

  get hasJournal(): boolean {
    return this.#known?.journalBytes !== undefined;
  }

  async read(load: (entries: SavedEntry[]) => boolean): Promise<void> {
    await this.#sweep(Date.now() - DRAFT_AGE_MS).catch(() => undefined);
    const identity = await this.#identityOf(this.#snapshot);
    // The journal first: if another process folds meanwhile, the snapshot has all of it.
    const journal = await this.#readFile(this.#journal);
    const snapshot = await this.#readFile(this.#snapshot);
    if (journal !== undefined) {
      checkJournal(journal);
    }
    if (snapshot !== undefined) {
      const folded = readSnapshot(snapshot);
      const { entries, isIntact } = journal
        ? replay(folded, journal)
        : { entries: folded, isIntact: true };
      if (load(entries) && identity !== undefined) {
        const mark = isIntact ? markOf(folded) : undefined;
        const sizes = { snapshotBytes: snapshot.length, journalBytes: journal?.length };
        this.#known = { identity, mark, ...sizes };
      }
    }
  }

  async write(batch: Batch): Promise<void> {
    const { isCleared, isDue } = batch.changes;
    if (!isDue) {
      // Without changes of its own a cache does not replace what another has written.
      await this.#fold(batch, () => this.#isAsKnown());
    } else if (isCleared || batch.isLast || !(await this.#append(batch).catch(() => false))) {
      await this.#fold(batch);
    }
    if (isCleared) {
      // The draft of a killed process has old values, too.
      await this.#sweep(Infinity).catch(() => undefined);
    }
  }

  /** Appends the changes to the journal. Resolves with false if they have to be folded in. */
  async #append(batch: Batch): Promise<boolean> {
    const known = this.#known;
    if (known?.mark === undefined) {
      return false;
    }
    if (batch.changes.keys.size === 0) {
      return this.#isAsKnown();
    }
    const record = batch.encode(batch.changed());
    const bytes = known.journalBytes === undefined ? beginJournal(known.mark, record) : record;
    const length = (known.journalBytes ?? 0) + bytes.length;
    if (length > known.snapshotBytes - BLOCK_BYTES || !(await this.#isAsKnown())) {
      return false;
    }
    await this.#writeFile(this.#journal, bytes === record ? 'a' : 'ax', () => bytes);
    known.journalBytes = length;
    return this.#isAsKnown();
  }

  /** Replaces the snapshot and removes the journal, unless `isWanted` resolves with false. */
  async #fold(batch: Batch, isWanted?: () => Promise<boolean>): Promise<void> {
    if ((await isWanted?.()) === false) {
      this.#known = undefined;
      return;
    }
    await this.#files.mkdir(this.#paths.dirname(this.#snapshot), { recursive: true });
    // Random, because several processes may write at once, and in containers have the same process
    // id.
    const draft = `${this.#snapshot}.${Math.random().toString(36).slice(2)}${DRAFT}`;
    const mark = newMark();
    try {
      const snapshotBytes = await this.#writeFile(draft, 'wx', () => batch.snapshot(mark));
      const identity = await this.#identityOf(draft);
      // Again, because encoding takes long.
      const isStillWanted = (await isWanted?.()) !== false;
      this.#known = undefined;
      if (isStillWanted) {
        await this.#files.rename(draft, this.#snapshot);
        await this.#files.rm(this.#journal, { force: true });
        this.#known = identity
          ? { identity, mark, snapshotBytes, journalBytes: undefined }
          : undefined;
      }
    } finally {
      await this.#files.rm(draft, { force: true }).catch(() => undefined);
    }
  }

  /** Whether nobody else has written, and no write of this cache was cut short. */
  async #isAsKnown(): Promise<boolean> {
    const [identity, journal] = await Promise.all([
      this.#identityOf(this.#snapshot),
      this.#files.stat(this.#journal).catch(() => undefined),
    ]);
    const known = this.#known;
    return (
      identity !== undefined && identity === known?.identity && journal?.size === known.journalBytes
    );
  }

  #identityOf(path: string): Promise<string | undefined> {
    return this.#files.stat(path).then(
      ({ ino, mtimeMs, size }) => `${ino} ${mtimeMs} ${size}`,
      () => undefined,
    );
  }

  async #readFile(path: string): Promise<Uint8Array | undefined> {
    try {
      return await this.#files.readFile(path);
    } catch (error) {
      if ((error as { code?: unknown }).code === 'ENOENT') {
        return undefined;
      }
      // The error may be temporary, so the file must not be overwritten.
      throw Object.assign(error as Error, { cause: foreign('make it readable') });
    }
  }

  /** Writes and syncs bytes, which are made once the file is open. Resolves with their number. */
  async #writeFile(path: string, flags: string, make: () => Uint8Array): Promise<number> {
    // A new file is open to nobody whom the snapshot keeps out.
    const { mode } = await this.#files.stat(this.#snapshot).catch(() => ({ mode: 0o666 }));
    const handle = await this.#files.open(path, flags, (mode & 0o666) | 0o600);
    try {
      const bytes = make();
      await handle.writeFile(bytes);
      await handle.sync();
      return bytes.length;
    } finally {
      await handle.close();
    }
  }

  /** Removes the drafts that were last written before a time. */
  async #sweep(before: number): Promise<void> {
    const folder = this.#paths.dirname(this.#snapshot);
    const start = `${this.#paths.basename(this.#snapshot)}.`;
    for (const name of await this.#files.readdir(folder)) {
      const path = this.#paths.join(folder, name);
      // With another dot it is the draft of a file with a longer name.
      if (name.startsWith(start) && name.slice(name.indexOf('.', start.length)) === DRAFT) {
        if ((await this.#files.stat(path)).mtimeMs < before) {
          await this.#files.rm(path, { force: true });
        }
      }
    }
  }
}
