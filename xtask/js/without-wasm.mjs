/**
 * Translates a module and its glue code to JavaScript, for runtimes without WebAssembly.
 *
 *     node xtask/js/without-wasm.mjs MODULE.wasm GLUE.js
 *
 * The module must use only the first version of WebAssembly (the MVP). binaryen's wasm2js
 * translates it. The result is appended to the glue code, and `initSync` instantiates it.
 *
 * WebAssembly memory detaches its views when it grows. This memory is copied instead, so old views
 * would show stale data. `onGrowth` therefore reports each such copy.
 */
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';

/** Matches the memory functions of wasm2js, which copy the memory for each new page of 64 KiB. */
const MEMORY =
  / function __wasm_memory_size\(\) \{\n[^]*?\n \}\n \n function __wasm_memory_grow\([^]*?\n \}\n/;

/** Their replacement, which reserves spare capacity and returns -1 if the allocation fails. */
const ROOMY_MEMORY = `
 var pages = buffer.byteLength / 65536;
 function __wasm_memory_size() {
  return pages;
 }
 function __wasm_memory_grow(more) {
  var old = pages, wanted = old + (more >>> 0);
  if (wanted * 65536 > buffer.byteLength) {
   var larger = roomFor(wanted, Math.min(2 * old, 32767));
   if (larger === undefined) return -1;
   new Uint8Array(larger).set(HEAPU8);
   buffer = larger;
   HEAP8 = new Int8Array(buffer);
   HEAP16 = new Int16Array(buffer);
   HEAP32 = new Int32Array(buffer);
   HEAPU8 = new Uint8Array(buffer);
   HEAPU16 = new Uint16Array(buffer);
   HEAPU32 = new Uint32Array(buffer);
   HEAPF32 = new Float32Array(buffer);
   HEAPF64 = new Float64Array(buffer);
   bufferView = HEAPU8;
   grown();
  }
  pages = wanted;
  return old;
 }
`;
const ROOM = `
function roomFor(wanted, better) {
  for (const pages of [Math.max(wanted, better), wanted]) {
    try {
      if (pages < 32768) return new ArrayBuffer(pages * 65536);
    } catch {}
  }
}
`;
const ON_GROWTH = `
let grown = () => undefined;
export function onGrowth(listener) {
  grown = listener;
}
`;
const ON_GROWTH_TYPE = `
/** Calls \`listener\` whenever memory has grown: its views are of no use any more. */
export function onGrowth(listener: () => void): void;
`;
const INSTANCE = 'new WebAssembly.Instance(module, __wbg_get_imports())';

/** Returns the function `asmFunc` of a translation, which takes imports and returns exports. */
function instantiator(translation) {
  const end = translation.indexOf('\nvar retasmFunc = ');
  const start = translation.indexOf('\n', translation.lastIndexOf('\nimport * as ') + 1);
  if (end === -1 || start === -1 || !MEMORY.test(translation)) {
    throw new Error('the output of wasm2js has changed; adapt xtask/js/without-wasm.mjs');
  }
  return ROOM + translation.slice(start, end).replace(MEMORY, ROOMY_MEMORY);
}

async function main([moduleFile, glueFile]) {
  // The output of wasm2js exceeds the default `maxBuffer` of execFile.
  const options = { maxBuffer: 2 ** 26 };
  const words = [createRequire(import.meta.url).resolve('binaryen/bin/wasm2js'), '-O', moduleFile];
  const { stdout } = await promisify(execFile)(process.execPath, words, options);
  const glue = await readFile(glueFile, 'utf8');
  if (!glue.includes(INSTANCE)) throw new Error(`the glue has no ${INSTANCE}`);
  const made = glue.replace(INSTANCE, '{ exports: asmFunc(__wbg_get_imports()) }');
  await writeFile(glueFile, `${made}${ON_GROWTH}${instantiator(stdout)}\n`);
  const declaration = glueFile.replace(/\.js$/, '.d.ts');
  await writeFile(declaration, (await readFile(declaration, 'utf8')) + ON_GROWTH_TYPE);
}

await main(process.argv.slice(2));
