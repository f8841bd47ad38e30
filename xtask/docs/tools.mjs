/** Finds and runs the programs that make the site. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';

const root = path.resolve(import.meta.dirname, '../..');
export const inRoot = (...parts) => path.join(root, ...parts);

const execute = promisify(execFile);

/** Runs a program and returns its output. If it fails, the error contains the output. */
export async function run(program, args, { cwd = root, env = {} } = {}) {
  const options = { cwd, env: { ...process.env, ...env }, maxBuffer: 2 ** 26 };
  // Otherwise a child process would report to the outer `node:test` runner.
  delete options.env.NODE_TEST_CONTEXT;
  try {
    const { stdout, stderr } = await execute(program, args, options);
    return stdout + stderr;
  } catch (error) {
    const said = `${error.stdout ?? ''}${error.stderr ?? ''}`.trim() || error.message;
    throw new Error(`${program} ${args.join(' ')} failed:\n${said}`, { cause: error });
  }
}

/** The folder where `cargo xtask docs` installs VitePress, separately from our other tools. */
export const tools = inRoot('target/docs-site');
