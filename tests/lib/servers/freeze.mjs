/** Suspends a process, to simulate a server that hangs in a debugger or on a full disk. */
import { readdir, readFile } from 'node:fs/promises';

import { until } from '../wait.mjs';

/**
 * Sends SIGSTOP and waits until every thread has stopped, which takes a while on a busy machine.
 */
export async function freeze(child) {
  child.kill('SIGSTOP');
  const threads = `/proc/${child.pid}/task`;
  const isStill = async (thread) => {
    const stat = await readFile(`${threads}/${thread}/stat`, 'utf8');
    return stat[stat.lastIndexOf(')') + 2] === 'T';
  };
  await until('it stands still', async () =>
    (await Promise.all((await readdir(threads)).map(isStill))).every(Boolean),
  );
}
