/** The hook of the guide for pages, with React in jsdom. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import { load, project } from './lib/apps.mjs';
import { unrunExamples } from '../package/lib/manual.mjs';
import { write } from '../package/lib/project.mjs';

const require = createRequire(path.join(project, 'package.json'));
const { TTLCache } = await load('tidecache');
const { window } = new (require('jsdom').JSDOM)();
Object.assign(globalThis, { window, document: window.document, IS_REACT_ACT_ENVIRONMENT: true });
globalThis.navigator ??= window.navigator;
const { act, createElement } = require('react');
const { createRoot } = require('react-dom/client');

const [{ code }] = await unrunExamples('guides/browser.md');
await write(project, { 'use-cached.mjs': code });
const { useCached } = await import(pathToFileURL(path.join(project, 'use-cached.mjs')).href);

for (const clone of [false, true]) {
  test(`a component renders once for each change of its key, with clone: ${clone}`, async () => {
    const cache = new TTLCache({ clone, defaultTtl: Infinity });
    const rendered = [];
    const Name = ({ id }) => void rendered.push(useCached(cache, id)?.name);
    const root = createRoot(window.document.createElement('div'));
    const steps = [
      () => root.render(createElement(Name, { id: 'a' })),
      () => cache.getOrSet('a', () => ({ name: 'Ada' })),
      () => cache.set('b', { name: 'Grace' }),
      () => cache.set('a', { name: 'Alan' }),
      () => root.render(createElement(Name, { id: 'b' })),
      () => cache.delete('a'),
      () => cache.clear(),
      () => root.unmount(),
    ];
    for (const step of steps) await act(async () => void (await step()));
    assert.deepEqual(rendered, [undefined, 'Ada', 'Alan', 'Grace', undefined]);
  });
}
