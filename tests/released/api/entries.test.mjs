/**
 * The comparison also detects removals from package.json and scripts, which no declaration shows.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import { FIRST, packageOf, releasedProject, root } from '../../lib/releases/packages.mjs';
import { additionsBetween, breaksBetween } from './lib/api.mjs';

const released = packageOf(releasedProject(FIRST));

/** Breaking edits as [file of the package, old text, new text]. */
const CHANGES = [
  ['package.json', '"./keyv": {', '"./kv": {'],
  ['package.json', /"edge-light": (?=\{\s*"types": "\.\/workerd)/g, '"edge": '],
  ['package.json', '^20.16 || ', ''],
  ['package.json', '"ws": "^8.0.0"', '"ws": "^8.0.0", "zod": "^4.0.0"'],
  ['persist.js', 'ERR_CACHE_SNAPSHOT', 'ERR_CACHE_OTHER'],
  ['channel.js', 'ERR_CACHE_SNAPSHOT', 'ERR_CACHE_OTHER'],
  ['http-browser.js', / as UndiciStore\b/g, ' as Store'],
];

test('removing an entry, condition, export, error code or Node version is a break', (t) => {
  const folder = mkdtempSync(path.join(root, 'target/released/changed-'));
  t.after(() => rmSync(folder, { recursive: true }));
  cpSync(released, folder, { recursive: true });
  for (const [name, before, after] of CHANGES) {
    const text = readFileSync(path.join(folder, name), 'utf8');
    writeFileSync(path.join(folder, name), text.replaceAll(before, after));
  }
  assert.deepEqual(breaksBetween(released, folder), [
    'tidecache (edge-light, types) is gone: a program that imports it no longer works',
    'tidecache/http (browser): UndiciStore is not exported: programs no longer start',
    'tidecache/keyv is gone: a program that imports it no longer works',
    'the package zod has to be installed now: programs no longer start',
    'Node has to be >=22.3 now: programs with others of ^20.16 || >=22.3 break',
    'no error has the code ERR_CACHE_SNAPSHOT any more: a program that waits for it fails',
  ]);
  assert.deepEqual(additionsBetween(released, folder), [
    'ERR_CACHE_OTHER is new',
    'tidecache (edge, types) is new',
    'tidecache/kv is new',
  ]);
});
