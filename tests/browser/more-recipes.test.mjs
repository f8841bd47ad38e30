/** The browser cache recipes with the frameworks and browsers that recipes.test.mjs leaves out. */
import { startFirefox, startFullChromium } from '../lib/browsers/browsers.mjs';
import { makeApp, recipeTests } from './lib/recipes.mjs';

const project = await makeApp('more-recipes');

recipeTests(project, 'Vue', 'Chromium', startFullChromium);
for (const framework of ['React', 'Vue']) {
  recipeTests(project, framework, 'Firefox', startFirefox);
}
