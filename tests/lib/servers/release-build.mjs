/** The optimized build of `tidecache-node`, for runs that put it under load. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const run = promisify(execFile);
const root = fileURLToPath(new URL('../../..', import.meta.url));

/** Returns the path of the release build of tidecache-node: `TIDECACHE_NODE`, or built here. */
export async function buildServer(onProgress) {
  if (process.env.TIDECACHE_NODE) return process.env.TIDECACHE_NODE;
  onProgress('building tidecache-node');
  const words = ['build', '--quiet', '--release', '--features', 'node', '--bin', 'tidecache-node'];
  await run('cargo', words, { cwd: root });
  const target = process.env.CARGO_TARGET_DIR ?? path.join(root, 'target');
  return path.join(target, 'release/tidecache-node');
}
