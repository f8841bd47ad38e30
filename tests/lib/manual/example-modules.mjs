/** Compiles the examples of examples.mjs: to run them, and to check their types. */
import { transform } from 'esbuild';

import { inRoot, run, write } from '../projects/project.mjs';
import { withChecks } from './examples.mjs';

/** Compiles an example, with its checks, to a module that runs in Node. */
export async function moduleOf({ code, language }) {
  const lib = new URL('./expect.mjs', import.meta.url).href;
  const checks = `import { expectThrow, expectValue } from ${JSON.stringify(lib)};\n`;
  const { code: text } = await transform(withChecks(code, language), {
    format: 'esm',
    loader: language,
    target: 'es2022',
  });
  return checks + text;
}

/** Type-checks the TypeScript examples in one run. Resolves with the errors, if there are any. */
export async function typeCheck(project, names, libs = []) {
  const compilerOptions = {
    lib: ['ES2022', 'ESNext.Disposable', ...libs],
    module: 'NodeNext',
    noEmit: true,
    // tests/package/types.mjs checks the declaration files themselves.
    skipLibCheck: true,
    strict: true,
    target: 'ES2022',
    types: ['node'],
  };
  await write(project, { 'tsconfig.json': JSON.stringify({ compilerOptions, files: names }) });
  const compiler = inRoot('node_modules/typescript-next/bin/tsc');
  const args = [compiler, '--pretty', 'false', '--project', '.'];
  return run(process.execPath, args, { cwd: project }).then(
    () => undefined,
    (error) => error.message,
  );
}
