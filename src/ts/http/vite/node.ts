/** The modules of Node that the plugin uses, with types for its calls. */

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

/** The result of `stat`. */
export interface FileStatus {
  readonly size: number;
  readonly ctimeMs: number;
  isDirectory(): boolean;
}

/** `node:fs`. */
export const fs = nodeBuiltin('fs') as Files;
/** `node:path`. */
export const path = nodeBuiltin('path') as { resolve(...parts: string[]): string };
/** `node:crypto`. */
export const hashes = nodeBuiltin('crypto') as {
  createHash(name: string): { update(bytes: Uint8Array): { digest(encoding: 'hex'): string } };
};
