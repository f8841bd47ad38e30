/** The modules of Node that the plugin uses, with the types of what it calls. */

import { nodeBuiltin } from '../../base/platform.js';

interface Files {
  existsSync(path: string): boolean;
  readdirSync(path: string): string[];
  readFileSync(path: string): Uint8Array<ArrayBuffer>;
  readFileSync(path: string, encoding: 'latin1'): string;
  rmSync(path: string): void;
  statSync(path: string, options: { throwIfNoEntry: false }): FileStatus | undefined;
  writeFileSync(path: string, text: string, encoding?: 'latin1'): void;
}

/** What `stat` says of a file. */
export interface FileStatus {
  readonly size: number;
  readonly ctimeMs: number;
  isDirectory(): boolean;
}

interface Paths {
  resolve(...parts: string[]): string;
}

interface Hashes {
  createHash(name: string): { update(bytes: Uint8Array): { digest(encoding: 'hex'): string } };
}

/** `node:fs`. */
export const fs = nodeBuiltin('fs') as Files;
/** `node:path`. */
export const path = nodeBuiltin('path') as Paths;
/** `node:crypto`. */
export const hashes = nodeBuiltin('crypto') as Hashes;
