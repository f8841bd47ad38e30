/**
 * Which cache has a folder open. Two journals in one folder could undo each other's purges.
 *
 * The owner keeps an empty file `owner-PID-FD-RANDOM` open. It is alive if that process has that
 * very file open, which is false after a kill, for a repeated process id, and in a copied folder.
 * So a newcomer never yields to a dead owner, but it takes the folder from one that it cannot see:
 * in another container, or in another process where there is no `/proc`. That owner finds its file
 * gone before it writes the journal again.
 *
 * Whichever cache lacks the folder creates the file `outdated`, since its purges miss the owner's
 * responses. The next start is then empty.
 *
 * Node has no file locks, and a heartbeat would delay each start after a kill.
 */

import { OWNER_ONLY } from '../../base/file-modes.js';
import type { NodeModules } from '../../base/node-modules.js';
import { nodeBuiltin, nodeGlobals } from '../../base/platform.js';
import { isQuota } from './response-store.js';

/** The name of the file that makes the next start empty. */
export const OUTDATED = 'outdated';

const OWNER = /^owner-(?:(\d+)-(\d+)-)?\w+$/;

/** Its calls are synchronous, so that no other cache of the thread runs between them. */
const files = (): NodeModules['fs'] => nodeBuiltin('fs')!;
const ownPid = (): number => nodeGlobals().process!.pid!;

/** Closes the files of caches that were dropped without `close`. */
let dropped: FinalizationRegistry<number> | undefined;

/** A cache's ownership of a folder. */
export class FolderClaim {
  /** The name of the owner's file; `undefined` if the disk had no room for it. */
  readonly name: string | undefined;
  #fd: number | undefined;

  /** Takes a folder. Returns `undefined` if another cache has it open. */
  static take(folder: string): FolderClaim | undefined {
    // Of two caches that start together, at least one sees the file of the other.
    const claim = new FolderClaim(folder);
    let isTaken = false;
    try {
      const names = files().readdirSync(folder);
      const others = names.filter((name) => OWNER.test(name) && name !== claim.name);
      if (others.some((name) => isAlive(folder, name))) {
        return undefined;
      }
      for (const name of others) {
        files().rmSync(`${folder}/${name}`, { force: true });
      }
      isTaken = true;
      return claim;
    } finally {
      if (!isTaken) {
        claim.release(folder);
      }
    }
  }

  private constructor(folder: string) {
    const random = Math.floor(Math.random() * 2 ** 52).toString(36);
    const draft = `${folder}/owner-${random}`;
    try {
      this.#fd = files().openSync(draft, 'wx', OWNER_ONLY);
      dropped ??= new FinalizationRegistry(closeQuietly);
      dropped.register(this, this.#fd, this);
      const name = `owner-${ownPid()}-${this.#fd}-${random}`;
      files().renameSync(draft, `${folder}/${name}`);
      this.name = name;
    } catch (error) {
      this.release(folder);
      // Only a cache that opens its folder can free space in it.
      if (!isQuota(error)) {
        throw error;
      }
    }
  }

  /** Gives the folder up. Never throws: a file that is left counts as that of a dead owner. */
  release(folder: string): void {
    if (this.#fd === undefined) {
      return;
    }
    dropped?.unregister(this);
    closeQuietly(this.#fd);
    this.#fd = undefined;
    try {
      if (this.name !== undefined) {
        files().rmSync(`${folder}/${this.name}`, { force: true });
      }
    } catch {
      // The next owner removes it.
    }
  }
}

/** Whether the process in the name of an owner's file is seen to have that file open. */
function isAlive(folder: string, name: string): boolean {
  const [, pid, fd] = OWNER.exec(name)!;
  const isOwn = Number(pid) === ownPid();
  // Deno would stop the program to ask for the permission to read `/proc`.
  if (pid === undefined || (!isOwn && nodeGlobals().process?.versions?.['deno'] !== undefined)) {
    return false;
  }
  const options = { bigint: true } as const;
  try {
    const file = files().statSync(`${folder}/${name}`, options);
    const open = isOwn
      ? files().fstatSync(Number(fd), options)
      : files().statSync(`/proc/${pid}/fd/${fd}`, options);
    return open.dev === file.dev && open.ino === file.ino;
  } catch {
    return false;
  }
}

function closeQuietly(fd: number): void {
  try {
    files().closeSync(fd);
  } catch {
    // The descriptor is gone even then.
  }
}
