/** Writes a SQLite file and a dump of PostgreSQL. write.mjs runs it in a Node with `node:sqlite`. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import process from 'node:process';

import { loadToday } from '../../lib/releases/releases.mjs';
import { poolAt, Postgres } from '../../lib/servers/postgres.mjs';
import { fillTables, opener } from './lib/tables.mjs';

const folder = process.argv[2];
await fillTables(await opener(loadToday, { path: path.join(folder, 'cache.db') }));

const postgres = await Postgres.start();
const pool = poolAt(postgres.port);
await fillTables(await opener(loadToday, { pool }));
await pool.end();
writeFileSync(path.join(folder, 'postgres.sql'), await postgres.dump());
await postgres.stop();
