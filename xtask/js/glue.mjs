/**
 * Cuts from wasm-bindgen's glue what would hinder a bundler or a runtime, in place.
 *
 *     node xtask/js/glue.mjs GLUE.js
 */
import { readFile, writeFile } from 'node:fs/promises';

const file = process.argv[2];
let glue = await readFile(file, 'utf8');

function cut(pattern, by = '') {
  if (!pattern.test(glue)) throw new Error(`${file} has nothing like ${pattern}`);
  glue = glue.replace(pattern, () => by);
}

// A bundler may only leave out a class that nothing is done to, and nobody disposes of these.
cut(/^if \(Symbol\.dispose\) .*\n/gm);

// The original tells its argument by prototypes, which differ between realms, as under Jest.
cut(
  /^function initSync\(module\) \{\n[^]*?^\}\n/m,
  `function initSync({ module }) {
    if (wasm !== undefined) return wasm;
    return __wbg_finalize_init(new WebAssembly.Instance(module, __wbg_get_imports()), module);
}
`,
);

// The core of a release has no imports, and so nothing to start (xtask/src/modules.rs).
glue = glue.replace('wasm.__wbindgen_start();', 'wasm.__wbindgen_start?.();');

// The glue makes a TextDecoder when it is imported: bundlers keep that, and React Native has none.
// A module that exchanges only numbers needs it for nothing but the ASCII text of an error.
if (glue.split('getStringFromWasm0(').length === 3 && !/addHeapObject|Externref/.test(glue)) {
  cut(
    /(?<=throw new Error\()getStringFromWasm0\(arg0, arg1\)/,
    'String.fromCharCode(...new Uint8Array(wasm.memory.buffer, arg0 >>> 0, arg1))',
  );
  cut(/^let cachedTextDecoder = [^]*?^function decodeText\(bytes\) \{\n[^]*?^\}\n/m);
  cut(/^function getStringFromWasm0\([^]*?^\}\n/m);
}

await writeFile(file, glue);
