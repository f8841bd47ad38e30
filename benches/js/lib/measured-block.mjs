/** Runs a benchmark on PostgreSQL and Redis that has its own command and block in the manual. */
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { parseArgs } from 'node:util';

import { root } from '../../../tests/lib/releases/packages.mjs';
import { Postgres } from '../../../tests/lib/servers/postgres.mjs';
import { markdown } from './docs.mjs';
import { describeMachine } from './machine.mjs';
import { redisVersion, Server } from './servers.mjs';

const PAGE = path.join(root, 'docs/benchmarks-details.md');

/**
 * Prints the `tables` that `measure(postgres, redis)` resolves with, and names its `libraries`.
 * With `--docs`, also writes them into the block `measured:NAME`. `name` is the benchmark's folder.
 */
export async function reportOnServers(name, measure) {
  const { values } = parseArgs({ options: { docs: { type: 'boolean' } } });
  const [postgres, redis] = await Promise.all([Postgres.start(), Server.start('redis-server')]);
  try {
    const { tables, libraries } = await measure(postgres, redis);
    const text = [...tables.map(markdown), await sourceOf(name, libraries, postgres)].join('\n\n');
    console.log(text);
    if (values.docs) {
      const block = new RegExp(`(?<=<!-- measured:${name} -->)[^]*?(?=<!-- measured:end -->)`);
      const page = await readFile(PAGE, 'utf8');
      const rewritten = page.replace(block, () => `\n\n${text}\n\n`);
      await writeFile(PAGE, rewritten);
    }
  } finally {
    await Promise.all([postgres.stop(), redis.stop()]);
  }
}

async function sourceOf(name, libraries, postgres) {
  const [{ server_version: version }] = await postgres.query('show server_version');
  const { cpu, cores, node, date } = describeMachine(path.join(root, 'pkg'), []);
  const machine = `${cpu}, ${cores} cores, Node ${node}, ${date.slice(0, 10)}`;
  const servers = `PostgreSQL ${version.split(' ')[0]}, redis-server ${await redisVersion()}`;
  return `\`node benches/js/${name}/main.mjs\`, ${machine},\n${libraries}, ${servers}.`;
}
