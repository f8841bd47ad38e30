/** The hook of examples/react, with React in jsdom. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import { write } from '../lib/projects/project.mjs';
import { load, project } from './lib/apps.mjs';

const require = createRequire(path.join(project, 'package.json'));
const { TTLCache } = await load('tidecache');
const { persistIn } = await load('tidecache/persist');
const { window } = new (require('jsdom').JSDOM)();
Object.assign(globalThis, { window, document: window.document, IS_REACT_ACT_ENVIRONMENT: true });
globalThis.navigator ??= window.navigator;
const { act, createElement } = require('react');
const { createRoot, hydrateRoot } = require('react-dom/client');
const { renderToString } = require('react-dom/server');

const code = await readFile(new URL('../../examples/react/use-cached.js', import.meta.url), 'utf8');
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

const Tide = ({ cache }) => createElement('p', null, useCached(cache, 'tide') ?? 'nothing');

for (const isLoaded of [false, true]) {
  test(`a server's HTML hydrates over a stored cache; loaded before: ${isLoaded}`, async () => {
    let stored;
    const store = { read: async () => stored, write: async (bytes) => void (stored = bytes) };
    const [earlier, onServer, cache] = [1, 2, 3].map(
      () => new TTLCache({ persist: persistIn(store) }),
    );
    await earlier.set('tide', 'high');
    await earlier.close();
    const element = window.document.createElement('div');
    element.innerHTML = renderToString(createElement(Tide, { cache: onServer }));
    assert.equal(element.textContent, 'nothing');
    if (isLoaded) await cache.start();
    const errors = [];
    const onRecoverableError = (error) => errors.push(error);
    await act(async () =>
      hydrateRoot(element, createElement(Tide, { cache }), { onRecoverableError }),
    );
    await act(() => cache.flush());
    assert.deepEqual([element.textContent, errors], ['high', []]);
  });
}

for (const [name, remove] of Object.entries({
  delete: (cache) => cache.delete('tide'),
  clear: (cache) => cache.clear(),
  invalidateTags: (cache) => cache.invalidateTags('sea'),
})) {
  test(`a component keeps a stale value until ${name} removes it`, async () => {
    const all = new TTLCache({ staleWhileRevalidate: '1h' });
    for (const cache of [all, all.namespace('user')]) {
      await cache.set('tide', 'high', { tags: ['sea'] });
      const element = window.document.createElement('div');
      await act(async () => createRoot(element).render(createElement(Tide, { cache })));
      await act(() => cache.expire('tide'));
      assert.equal(element.textContent, 'high');
      await act(() => remove(cache));
      assert.equal(element.textContent, 'nothing');
    }
  });
}
