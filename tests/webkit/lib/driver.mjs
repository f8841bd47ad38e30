/**
 * Drives WebKitGTK and Chromium with plain WebDriver, because Playwright drives only its own build
 * of WebKit, and disables Chromium's back-forward cache. Firefox tabs have the same interface.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';

import { chromiumCommand, find, startFirefox } from '../../lib/browsers/browsers.mjs';
import { PAGE_GIVE_UP_MS } from '../../lib/browsers/page-waits.mjs';
import { reservePorts } from '../../lib/ports.mjs';
import { until } from '../../lib/wait.mjs';

/** Each function launches its driver with `start`, and returns the browser's capabilities. */
const DRIVERS = {
  async WebKit(start, port, home) {
    const stdio = ['ignore', 'pipe', 'ignore'];
    const screen = start(find('XVFB', ['Xvfb']), ['-displayfd', '1', '-nolisten', 'tcp'], {
      stdio,
    });
    const env = {
      PATH: process.env.PATH,
      HOME: home,
      DISPLAY: `:${parseInt(await once(screen.stdout, 'data'))}`,
      // There is no desktop and no graphics card.
      DBUS_SESSION_BUS_ADDRESS: 'disabled:',
      NO_AT_BRIDGE: '1',
      WEBKIT_DISABLE_COMPOSITING_MODE: '1',
      // Makes the browser report that it is online, even if the machine has only loopback.
      GIO_USE_NETWORK_MONITOR: 'base',
    };
    start(find('WEBKITDRIVER', ['WebKitWebDriver']), ['--host=127.0.0.1', `--port=${port}`], {
      env,
    });
    const args = [path.join(import.meta.dirname, 'window.py')];
    return { 'webkitgtk:browserOptions': { binary: '/usr/bin/python3', args } };
  },
  Chromium(start, port, home) {
    start(find('CHROMEDRIVER', ['chromedriver']), [`--port=${port}`]);
    const args = [
      ...chromiumCommand().args,
      '--headless',
      '--no-sandbox',
      `--user-data-dir=${home}`,
    ];
    return { 'goog:chromeOptions': { args, prefs: { 'download.default_directory': home } } };
  },
};

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));

/** Firefox stops an idle worker after this time, instead of 30 seconds. */
export const FIREFOX_IDLE_MS = 1_000;

async function openFirefoxTab(home) {
  const browser = await startFirefox({
    'dom.serviceWorkers.idle_timeout': FIREFOX_IDLE_MS,
    'browser.download.folderList': 2,
    'browser.download.dir': home,
    'browser.download.alwaysOpenPanel': false,
  });
  const [page] = await browser.pages();
  let loadedUrl;
  page.on('load', () => (loadedUrl = page.url()));
  return {
    downloads: home,
    close: () => browser.close().finally(() => rmSync(home, { recursive: true })),
    // After a link to a download, Puppeteer's `goto` never resolves. A script cannot watch the
    // navigation either: between two pages it may find a complete `about:blank`, or never return.
    async goto(url) {
      loadedUrl = undefined;
      page.evaluate((next) => void setTimeout(() => location.assign(next)), url).catch(() => {});
      await until('the page has loaded', () => loadedUrl === url);
    },
    evaluate: (work, ...args) => page.evaluate(work, ...args),
  };
}

/** Starts `WebKit`, `Chromium` or `Firefox` with empty storage, and resolves with its only tab. */
export async function openTab(browser) {
  const home = mkdtempSync(path.join(os.tmpdir(), 'tidecache-browser-'));
  if (browser === 'Firefox') return openFirefoxTab(home);
  const children = [];
  const start = (program, args, options) => {
    children.unshift(spawn(program, args, { detached: true, stdio: 'ignore', ...options }));
    return children[0];
  };
  const close = () => {
    for (const { pid, stdout, exitCode, signalCode } of children.splice(0)) {
      // Xvfb, the only child with a stdout pipe, gets SIGTERM so that it can remove its socket.
      if ((exitCode ?? signalCode) === null) process.kill(-pid, stdout ? 'SIGTERM' : 'SIGKILL');
    }
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  };
  process.once('exit', close);
  const [port] = await reservePorts(1);
  const ask = async (route, body) => {
    const init = body && { method: 'POST', body: JSON.stringify(body) };
    const { value } = await (await fetch(`http://127.0.0.1:${port}${route}`, init)).json();
    if (value?.error) throw new Error(`${value.error}: ${value.message}`);
    return value;
  };
  const timeouts = { script: PAGE_GIVE_UP_MS / 3, pageLoad: PAGE_GIVE_UP_MS / 3 };
  const alwaysMatch = { timeouts, ...(await DRIVERS[browser](start, port, home)) };
  await until('the driver listens', () => ask('/status').catch(() => false));
  const { sessionId, capabilities } = await ask('/session', { capabilities: { alwaysMatch } });
  return {
    version: capabilities.browserVersion,
    downloads: home,
    close,
    async goto(url) {
      await ask(`/session/${sessionId}/url`, { url });
      // WebKit's driver may answer before the page's modules have run.
      const isLoaded = () => document.readyState === 'complete';
      await until('the page has loaded', () => this.evaluate(isLoaded));
    },
    /** Calls `work` in the page. The arguments and the result are serialized as JSON. */
    async evaluate(work, ...args) {
      const script = `(async () => (${work})(...${JSON.stringify(args)}))()
        .then((value) => ({ value }), (error) => ({ thrown: String(error) }))
        .then(JSON.stringify).then(arguments[0]);`;
      const answer = await ask(`/session/${sessionId}/execute/async`, { script, args: [] });
      const { value, thrown } = JSON.parse(answer);
      if (thrown) throw new Error(thrown);
      return value;
    },
  };
}
