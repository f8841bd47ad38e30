/** Builds pkg/. npm runs this script twice for each install of the package from git. */
import { spawnSync } from 'node:child_process';

/** Runs a program and returns whether it succeeded. */
const run = (program, words, stdio) => spawnSync(program, words, { stdio }).status === 0;

if (!run('rustup', ['--version'], 'ignore')) {
  console.error(
    'tidecache from git is compiled here, and needs Rust: install it by https://rustup.rs',
  );
  process.exitCode = 1;
} else {
  console.log('tidecache is compiled from source: that takes a few minutes');
  if (!run('cargo', ['xtask', 'package'], 'inherit')) process.exitCode = 1;
}
