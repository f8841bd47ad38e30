/** The recipes of the guide for pages: their types, and React in Chromium. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { startFullChromium } from '../lib/browsers/browsers.mjs';
import { checkTypes, makeApp, recipeTests } from './lib/recipes.mjs';

const project = await makeApp('recipes');

test('the recipes compile in strict TypeScript, and keep the type of the loader', async () => {
  assert.equal(await checkTypes(project), undefined);
});

recipeTests(project, 'React', 'Chromium', startFullChromium);
