/** Finds and starts the browsers. `CHROME` and `FIREFOX` override the search in PATH. */
import { accessSync, constants, readFileSync } from 'node:fs';
import path from 'node:path';

import { inRoot } from '../projects/project.mjs';
import { PAGE_GIVE_UP_MS } from './page-waits.mjs';

/** The browsers' command-line flags, which the WebAssembly tests use too. */
const SWITCHES = JSON.parse(readFileSync(inRoot('webdriver.json'), 'utf8'));

const CHROMES = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable'];

/** Returns Chromium's path and flags as launch options for Playwright or Puppeteer. */
export function chromiumCommand(args = SWITCHES['goog:chromeOptions'].args) {
  return { executablePath: find('CHROME', CHROMES), args, headless: true, timeout: 0 };
}

/** Starts Chromium with playwright-core. `args` replaces the default flags. */
export async function startChromium(args) {
  const { chromium } = await import('playwright-core');
  const options = { ...chromiumCommand(args), chromiumSandbox: false };
  // `browser.newPage` calls `newContext` too, so this covers both.
  return patient(await chromium.launch(options), 'newContext');
}

/**
 * Starts Chromium with its back-forward cache, which Playwright turns off. Puppeteer drives it, and
 * gets `more` options.
 */
export async function startFullChromium(more = {}) {
  const { default: puppeteer } = await import('puppeteer-core');
  const options = { ...chromiumCommand(), protocolTimeout: PAGE_GIVE_UP_MS, ...more };
  // The headless shell has no such cache.
  if (/headless/.test(options.executablePath))
    options.executablePath = find('FULL_CHROME', CHROMES);
  return patient(await puppeteer.launch(options), 'newPage');
}

/** Starts Firefox, with more preferences if given; puppeteer-core drives it by WebDriver BiDi. */
export async function startFirefox(extraPrefsFirefox = {}) {
  const { default: puppeteer } = await import('puppeteer-core');
  const executablePath = find('FIREFOX', ['firefox-esr', 'firefox']);
  const limits = { timeout: PAGE_GIVE_UP_MS, protocolTimeout: PAGE_GIVE_UP_MS };
  const options = { browser: 'firefox', executablePath, headless: true, ...limits };
  return patient(await puppeteer.launch({ ...options, extraPrefsFirefox }), 'newPage');
}

/** Replaces the drivers' default timeout of 30 s in each page or context that `method` opens. */
function patient(browser, method) {
  const open = browser[method].bind(browser);
  browser[method] = async (options) => {
    const opened = await open(options);
    opened.setDefaultTimeout(PAGE_GIVE_UP_MS);
    return opened;
  };
  return browser;
}

/** Returns the path in the environment variable `variable`, or the first of `names` in PATH. */
export function find(variable, names) {
  const chosen = process.env[variable];
  if (chosen !== undefined) return chosen;
  const folders = (process.env.PATH ?? '').split(path.delimiter);
  const files = names.flatMap((name) => folders.map((folder) => path.join(folder, name)));
  const found = files.find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
  if (found === undefined) {
    throw new Error(`${names.join(', ')}: none is in PATH, and ${variable} is not set`);
  }
  return found;
}
