/** The examples of docs/distributed/sql.md, on a real file and a real PostgreSQL. */
import assert from 'node:assert/strict';
import { access, mkdir, readFile, symlink } from 'node:fs/promises';
import path from 'node:path';
import { after, test } from 'node:test';

import { examplesOf, withChecks } from '../../lib/manual/examples.mjs';
import { exampleModules, textOf, unrunExamples } from '../../lib/manual/manual.mjs';
import { inRoot, makeProject, run, write } from '../../lib/projects/project.mjs';
import { Postgres, project as apps } from '../../lib/servers/postgres.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

const PAGE = 'distributed/sql.md';
const EXPECT = JSON.stringify(import.meta.resolve('../../lib/manual/expect.mjs'));

/** Resolves with the first example of a page or a section that uses `sqliteEngine`, as a module. */
async function sqliteExample(place) {
  const examples = examplesOf(await textOf(place));
  const { code } = examples.find((example) => example.code.includes('sqliteEngine('));
  return `import { expectThrow, expectValue } from ${EXPECT};\n${withChecks(code, 'js')}`;
}

const builtIn = await sqliteExample(PAGE);
const [withOpen, onPostgres] = (await exampleModules(PAGE)).map(({ code }) => code);
const shutDown = (await unrunExamples(PAGE))[2].code;

const project = await makeProject('sql-guide');
for (const name of ['better-sqlite3', 'pg']) {
  await symlink(path.join(apps, 'node_modules', name), path.join(project, 'node_modules', name));
}

const postgres = await Postgres.start();
after(() => postgres.stop());

/** Runs a script, which has to end by itself, in a folder of its own; resolves with that folder. */
async function runScript(name, code, env) {
  const cwd = path.join(project, name);
  const patient = code.replace('new DistributedCache({', `$& timeout: ${LONG_TIMEOUT_MS},`);
  await mkdir(cwd, { recursive: true });
  await write(cwd, { 'app.mjs': patient });
  await run(process.execPath, ['app.mjs'], { cwd, env });
  return cwd;
}

test('sqliteEngine keeps the result of a script for its next run', async () => {
  await runScript('built-in', builtIn);
  await runScript('built-in', builtIn.replace('total: 42', 'total: 0'));
});

test('sqliteEngine creates the folder for the connection that open returns', async () => {
  await access(path.join(await runScript('open', withOpen), '.cache/app.db'));
});

test("the guide's table is out of reach of default grants on the schema public", async (t) => {
  t.after(() => postgres.query('DROP SCHEMA cache CASCADE'));
  await postgres.query(`CREATE ROLE anon;
    ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon`);
  const patient = onPostgres.replace('5000', LONG_TIMEOUT_MS);
  await runScript('schema', `${patient}\n${shutDown}`, { DATABASE_URL: postgres.url });
  assert.equal((await postgres.query('TABLE cache.entries')).length, 1);
  await assert.rejects(postgres.query('SET ROLE anon; TABLE cache.entries'), /permission denied/);
});

test("postgresEngine works for a role without CREATE after the guide's statements", async (t) => {
  t.after(() => postgres.query('DROP SCHEMA cache CASCADE'));
  const [, statements] = /```sql\n([^]*?)```/.exec(await readFile(inRoot('docs', PAGE), 'utf8'));
  await postgres.query('CREATE ROLE app LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC');
  await postgres.query(statements);
  const env = { DATABASE_URL: postgres.url.replace('//postgres@', '//app@') };
  const patient = onPostgres.replace('5000', LONG_TIMEOUT_MS).replace(/.*CREATE SCHEMA.*/, '');
  await runScript('postgres', `${patient}\n${shutDown}`, env);
  const rows = await postgres.query("SELECT convert_from(key, 'UTF8') AS key FROM cache.entries");
  assert.deepEqual(rows, [{ key: 'report:2026' }]);
  await runScript('postgres', `${patient.replace('total: 42', 'total: 0')}\n${shutDown}`, env);
});

test('the example of docs/caching/testing.md on SQLite gives what it says', async () => {
  const code = await sqliteExample('caching/testing.md#Testing without Redis');
  await runScript('testing', code);
});

for (const place of ['overview.md#Conditional writes', 'serialization.md#Large values']) {
  test(`the example of ${place} on SQLite gives what it says`, async () => {
    const code = await sqliteExample(`distributed/${place}`);
    await runScript(place.split('.')[0], code.replace("'10s'", LONG_TIMEOUT_MS));
  });
}
