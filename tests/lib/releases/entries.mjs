/** Reads a package's entry points, export conditions and requirements from its package.json. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';

const isDeclaration = (file) => /\.d\.c?ts$/.test(file);

function manifestOf(folder) {
  return JSON.parse(readFileSync(path.join(folder, 'package.json'), 'utf8'));
}

/** Flattens the `exports` of a package into a list of `{ entry, conditions, target }`. */
export function placesOf(folder) {
  const walk = (entry, target, conditions) =>
    typeof target === 'string'
      ? [{ entry: path.posix.join('tidecache', entry), conditions, target }]
      : Object.entries(target).flatMap(([condition, inner]) =>
          walk(entry, inner, condition === 'default' ? conditions : [...conditions, condition]),
        );
  return Object.entries(manifestOf(folder).exports).flatMap(([entry, target]) =>
    walk(entry, target, []),
  );
}

/** Like {@link placesOf}, but returns only the type declarations. */
export function typesOf(folder) {
  return placesOf(folder).filter(({ target }) => isDeclaration(target));
}

/** Resolves an entry point under these export conditions to a file, as Node does. */
export function resolve(folder, { entry, conditions, target }) {
  const find = (from) => {
    if (from === undefined || typeof from === 'string') {
      return from;
    }
    const keys = Object.keys(from).filter((key) => key === 'default' || conditions.includes(key));
    return keys.map((key) => find(from[key])).find((file) => file !== undefined);
  };
  const file = find(manifestOf(folder).exports[`.${entry.slice('tidecache'.length)}`]);
  const isThere = file !== undefined && existsSync(path.join(folder, file));
  return isThere && isDeclaration(file) === isDeclaration(target) ? file : undefined;
}

/** Returns the text of a declaration file, or of its target if it is only a re-export. */
export function declarationsIn(file) {
  const text = readFileSync(file, 'utf8');
  const [, other] = /^export \* from '\.\/([\w-]+)\.cjs';\n$/.exec(text) ?? [];
  return other === undefined ? text : readFileSync(path.join(file, `../${other}.d.cts`), 'utf8');
}

/** Returns a message for each entry point, condition or export that `was` has and `is` lacks. */
export function missingPlaces(was, is) {
  const entries = new Set(placesOf(is).map(({ entry }) => entry));
  const sentences = placesOf(was).flatMap((place) => {
    if (!entries.has(place.entry)) {
      return [`${place.entry} is gone: a program that imports it no longer works`];
    }
    const file = resolve(is, place);
    const under = place.conditions.length > 0 ? ` (${place.conditions.join(', ')})` : '';
    const label = `${place.entry}${under}`;
    if (file === undefined) {
      return [`${label} is gone: a program that imports it no longer works`];
    }
    const now = exportsOf(is, file);
    const missing = exportsOf(was, place.target).filter((name) => !now.includes(name));
    return missing.map((name) => `${label}: ${name} is not exported: programs no longer start`);
  });
  return [...new Set(sentences)];
}

/** Returns the names that a script of the package exports. */
function exportsOf(folder, file) {
  if (!/\.c?js$/.test(file)) {
    return [];
  }
  const text = readFileSync(path.join(folder, file), 'utf8');
  const list = [...text.matchAll(/(?:export|module\.exports ?=) ?\{([^{}]*)\}/g)].at(-1);
  if (list === undefined) {
    throw new Error(`${file} has no list of its exports at its end`);
  }
  return list[1].split(',').map((item) =>
    item
      .trim()
      .split(/ as |:/)
      .at(-1),
  );
}

/** Returns a message for each new requirement, such as a newer Node or another peer dependency. */
export function missingNeeds(was, is) {
  const [before, now] = [was, is].map(manifestOf);
  const fields = ['main', 'module', 'types'].filter((name) => before[name] && !now[name]);
  const { peerDependencies: peers = {}, peerDependenciesMeta: known = {} } = now;
  const needs = Object.keys(peers).filter((name) => !known[name]?.optional);
  const asked = { Node: now.engines.node, ...peers };
  const narrower = Object.entries({ Node: before.engines.node, ...before.peerDependencies })
    .filter(([name, range]) => asked[name] !== undefined && !covers(asked[name], range))
    .map(
      ([name, range]) =>
        `${name} has to be ${asked[name]} now: programs with others of ${range} break`,
    );
  return [
    ...fields.map((name) => `package.json has no ${name} any more: old tools find nothing`),
    ...needs
      .filter((name) => !(name in (before.peerDependencies ?? {})))
      .map((name) => `the package ${name} has to be installed now: programs no longer start`),
    ...narrower,
  ];
}

/**
 * Whether the semver `range` includes all of `other`. It supports forms like `^1.2` and `>=1.2`.
 */
function covers(range, other) {
  const alternatives = range.split('||').map((one) => one.trim());
  const lowest = (one) => one.replace(/^\D+/, '');
  return other.split('||').every((one) => {
    const wanted = one.trim();
    return alternatives.some((offered) => {
      if (offered === '*' || offered === wanted) return true;
      const isLower = lowest(offered).localeCompare(lowest(wanted), 'en', { numeric: true }) <= 0;
      const isOpen = offered.startsWith('>=');
      const isSameMajor = lowest(offered).split('.')[0] === lowest(wanted).split('.')[0];
      return isLower && (isOpen || (isSameMajor && offered[0] === '^' && wanted[0] === '^'));
    });
  });
}
