/** Makes a copy of the project in which each mutant has a switch. The project is not changed. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';

/** Some tests bundle parts of src/ts themselves, so the tests must be copied along with it. */
const COPIED = ['src/ts', 'tests', 'xtask/js', 'examples', 'target/wasm'];
const LINKED = ['target/xtask/engines'];
/** Projects in which tests install the package. Only their other packages are linked. */
const PROJECTS = ['target/adapters', 'target/database'];
/** Paths that are not linked, because the copy rebuilds them or does not need them. */
const NOT_LINKED = /^(pkg|\.git)$|\/\.?tidecache[^/]*$/;

/** Fills the empty folder `copy` with the project, and builds pkg/ and the tarball there. */
export function copyWith(root, copy, mutants) {
  copyProject(root, copy);
  const switchFile = path.join(copy, 'xtask/js/mutants/switch.js');
  for (const file of new Set(mutants.map((mutant) => mutant.file))) {
    const source = path.join(copy, 'src/ts', file);
    const own = mutants.filter((mutant) => mutant.file === file);
    fs.writeFileSync(source, instrument(fs.readFileSync(source, 'utf8'), own, switchFile));
  }
  const run = (program, ...words) => execFileSync(program, words, { cwd: copy });
  run(process.execPath, 'xtask/js/build.mjs', 'development');
  fs.mkdirSync(path.join(copy, 'target/package'));
  run('tar', '-czf', 'target/package/tidecache.tgz', 'pkg');
}

function copyProject(root, copy) {
  const has = (file) => fs.existsSync(path.join(root, file));
  const filesIn = (folder) =>
    fs.readdirSync(path.join(root, folder)).map((name) => path.join(folder, name));
  const projects = PROJECTS.filter((project) => has(`${project}/node_modules`));
  for (const file of [...COPIED, ...projects.map((project) => `${project}/package.json`)]) {
    fs.cpSync(path.join(root, file), path.join(copy, file), { recursive: true });
  }
  const packages = projects.flatMap((project) => filesIn(`${project}/node_modules`));
  for (const file of [...filesIn('.'), ...LINKED, ...packages]) {
    const link = path.join(copy, file);
    if (!has(file) || fs.existsSync(link) || NOT_LINKED.test(file)) continue;
    fs.mkdirSync(path.dirname(link), { recursive: true });
    fs.symlinkSync(path.join(root, file), link);
  }
}

/** Returns the text of a file with a call of switch.js around each of its mutants. */
function instrument(text, mutants, switchFile) {
  // At the same position, parentheses close innermost first, and then open outermost first.
  const edits = mutants.flatMap(({ id, wrapper, start, end, sign }) => {
    const opening = wrapper === 'skip' ? `$skip(${id}) || (` : `$${wrapper}(${id}, `;
    return [
      { from: start, to: start, order: id + 1, text: opening },
      { from: end, to: end, order: -id - 1, text: ')' },
      ...(sign ? [{ from: sign[0], to: sign[1], order: 0, text: ',' }] : []),
    ];
  });
  edits.sort((one, other) => one.from - other.from || one.order - other.order);
  const names = [...new Set(mutants.map(({ wrapper }) => `$${wrapper}`))];
  let result = `import { ${names.join(', ')} } from ${JSON.stringify(switchFile)};`;
  let done = 0;
  for (const edit of edits) {
    result += text.slice(done, edit.from) + edit.text;
    done = edit.to;
  }
  return result + text.slice(done);
}
