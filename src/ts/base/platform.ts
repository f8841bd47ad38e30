/**
 * Access to modules of Node without `import()`, `require` and `import.meta`, which bundles, service
 * workers or CommonJS lack or handle differently.
 */

/** The part of Node's `module` that is used here. */
interface ModuleBuiltin {
  createRequire(from: string): (name: string) => unknown;
}

/** The part of `process` that is used here. */
interface Process {
  readonly argv?: readonly string[];
  readonly versions?: { readonly node?: string };
  cwd?(): string;
  getBuiltinModule?(name: string): unknown;
}

const process = (): Process | undefined => (globalThis as { process?: Process }).process;

/** Returns a built-in module of Node by its name without `node:`; `undefined` in other runtimes. */
export function nodeBuiltin(name: string): unknown {
  // Exists in Node from 20.16 and 22.3 on, in Deno and in Bun.
  return process()?.getBuiltinModule?.(`node:${name}`);
}

/**
 * Returns an optional package that the program has installed, or `undefined`. It is resolved from
 * the program's first file, then from the working directory.
 */
export function optionalPackage(name: string): unknown {
  const builtin = nodeBuiltin('module') as ModuleBuiltin | undefined;
  const known = process();
  if (builtin === undefined || known === undefined) {
    return undefined;
  }
  for (const from of [known.argv?.[1], `${known.cwd?.() ?? ''}/`]) {
    try {
      return builtin.createRequire(from!)(name);
    } catch {
      // Not installed, or not loadable from there.
    }
  }
  return undefined;
}
