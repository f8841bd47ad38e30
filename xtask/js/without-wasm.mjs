/**
 * Makes JavaScript of a module and its glue, for runtimes without WebAssembly.
 *
 *     node xtask/js/without-wasm.mjs MODULE.wasm GLUE.js
 *
 * The module is one that needs no more of WebAssembly than its first version had; binaryen's
 * wasm2js translates it. The glue has it inside afterwards, and `initSync` makes an instance of it.
 *
 * WebAssembly's memory detaches its views when it grows; this one is copied, and its old views would
 * go on showing what was. So `onGrowth` reports it.
 */
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';

/** Its memory, which it copies for each page of 64 KiB that is wanted. */
const MEMORY =
  / function __wasm_memory_size\(\) \{\n[^]*?\n \}\n \n function __wasm_memory_grow\([^]*?\n \}\n/;

/** The same with room to spare, and a refusal where there is none. */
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
  // A function of this size is more than what a pipe of execFile holds by default.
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
