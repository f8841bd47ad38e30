/** The text encoding that embeds a WebAssembly module in an entry point: round trips. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';

import { writeModuleText } from '../../../xtask/js/module-text.mjs';
import { packageFile } from '../../lib/package.mjs';
import { loadSource } from '../../lib/source.mjs';

const { readModuleText } = await loadSource('wasm/module-text.ts');

test('every pair of bytes survives writeModuleText and readModuleText', () => {
  const bytes = Uint8Array.from({ length: 2 * 65_536 }, (_, at) =>
    at % 2 === 0 ? at >> 9 : (at >> 1) % 256,
  );
  for (const part of [bytes.subarray(0, 65_536), bytes.subarray(65_536)]) {
    const text = writeModuleText(part);
    assert.deepEqual(readModuleText(text), part);
    assert.match(text, /^[#-[\]-~]+$/);
  }
});

test('writeModuleText throws for more than 256 KiB', () => {
  const most = writeModuleText(new Uint8Array(2 ** 18).fill(88));
  assert.deepEqual(readModuleText(most), new Uint8Array(2 ** 18).fill(88));
  assert.throws(() => writeModuleText(new Uint8Array(2 ** 18 + 1)), /larger/);
});

test('readModuleText returns a buffer of exactly the decoded size', () => {
  assert.equal(readModuleText('$%&').buffer.byteLength, 3);
});

test('an empty module is written and read as an empty string', () => {
  assert.equal(writeModuleText(new Uint8Array()), '');
  assert.equal(readModuleText('').length, 0);
});

for (const [entry, modules] of [
  ['index.js', ['core.wasm']],
  ['cluster.js', ['client.wasm', 'node.wasm']],
]) {
  test(`${entry} embeds the same modules as the .wasm files of the package`, async () => {
    const code = await readFile(packageFile(entry), 'utf8');
    const carried = [...code.matchAll(/"([^"\\\n]{2000,})"/g)].map(([, text]) =>
      Buffer.from(readModuleText(text)),
    );
    const files = await Promise.all(modules.map((name) => readFile(packageFile(name))));
    assert.deepEqual(carried.sort(Buffer.compare), files.sort(Buffer.compare));
  });
}
