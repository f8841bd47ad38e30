/** Finds and runs the programs that make the site. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..');
export const inRoot = (...parts) => path.join(root, ...parts);

const execute = promisify(execFile);

/** Runs a program; what it said is in the error if it fails. */
export async function run(program, args, { cwd = root, env = {} } = {}) {
  const options = { cwd, env: { ...process.env, ...env }, maxBuffer: 2 ** 26 };
  // The outer runner's channel is not for the programs it tests.
  delete options.env.NODE_TEST_CONTEXT;
  try {
    const { stdout, stderr } = await execute(program, args, options);
    return stdout + stderr;
  } catch (error) {
    const said = `${error.stdout ?? ''}${error.stderr ?? ''}`.trim() || error.message;
    throw new Error(`${program} ${args.join(' ')} failed:\n${said}`, { cause: error });
  }
}

/** The folder in whose node_modules `cargo xtask docs` installs VitePress, apart from our own tools. */
export const tools = inRoot('target/docs-site');
