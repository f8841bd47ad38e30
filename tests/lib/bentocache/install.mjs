/** BentoCache, for the benchmarks and the soak that compare it with Tidecache. */
import { execFileSync } from 'node:child_process';
import { cp, readFile } from 'node:fs/promises';
import path from 'node:path';

import { root } from '../releases/packages.mjs';

/** Installs BentoCache in a separate project, since it does not accept our version of ioredis. */
export async function installPeers() {
  const project = path.join(root, 'target/bench/bentocache');
  await cp(new URL('.', import.meta.url), project, { recursive: true });
  execFileSync('npm', ['ci', '--silent', '--prefer-offline'], { cwd: project });
  const { dependencies } = JSON.parse(await readFile(path.join(project, 'package.json'), 'utf8'));
  const { msgpackr, ...versions } = dependencies;
  return { project, versions, msgpackr };
}
