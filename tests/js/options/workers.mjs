/** Scenarios for the options of `tidecache/vite` and `tidecache/register`. */
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { packageFile } from '../../lib/package.mjs';
import { turn } from '../../lib/tools.mjs';

const { writeServiceWorker } = await import(pathToFileURL(packageFile('vite.js')));
const { register, watchUpdates } = await import(pathToFileURL(packageFile('register.js')));

const SITE = {
  'index.html': '<!doctype html><title>home</title>',
  'other.html': '<!doctype html><title>other</title>',
  'push.js': 'console.log(self.__WB_MANIFEST);',
};
const ROUTE = { match: '/api/*', strategy: 'NetworkFirst' };

/** Resolves with the files of a site that has got a worker with `optionsIn(folder)`. */
async function written(optionsIn) {
  const folder = fs.mkdtempSync(path.join(tmpdir(), 'options-'));
  const inFolder = (name) => path.join(folder, name);
  try {
    for (const [name, text] of Object.entries(SITE)) fs.writeFileSync(inFolder(name), text);
    await writeServiceWorker(folder, optionsIn(folder));
    return fs.readdirSync(folder).map((name) => [name, fs.readFileSync(inFolder(name), 'utf8')]);
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

const writes = (value) => (option) => written(() => option(value));

const OF_BOTH = {
  source: (option) => written((folder) => option(path.join(folder, 'push.js'))),
  appShell: writes('/index.html'),
  offlinePage: writes('/other.html'),
  routes: writes([ROUTE]),
  manifest: writes({ name: 'Harbours' }),
  importScripts: writes(['push.js']),
  autoUpdate: writes(true),
  remove: writes(true),
  fileName: writes('worker.js'),
  include: writes('*.html'),
  exclude: writes('push.js'),
  maxFileBytes: 'it warns on the console; tests/package/vite.test.mjs reads the warning',
  register: writes(false),
};
const BUILDS = 'it needs a build of Vite, as in tests/package';

/** Resolves with what `start(note)` has noted, or passed to the browser, during a first visit. */
async function firstVisit(start, { isRefused = false } = {}) {
  const notes = [];
  const worker = Object.assign(new EventTarget(), { state: 'installing' });
  const registration = Object.assign(new EventTarget(), { active: null, waiting: null });
  registration.installing = worker;
  const ready = Promise.withResolvers();
  const container = Object.assign(new EventTarget(), {
    controller: null,
    ready: ready.promise,
    getRegistration: async () => undefined,
    async register(_, options) {
      notes.push(options);
      return isRefused ? Promise.reject(new TypeError('refused')) : registration;
    },
  });
  const real = { BroadcastChannel, warn: console.warn };
  globalThis.BroadcastChannel = class {};
  console.warn = () => undefined;
  navigator.serviceWorker = container;
  try {
    await start(() => notes.push('called'));
    await turn();
    Object.assign(registration, { installing: null, active: worker });
    ready.resolve(registration);
    worker.state = 'activated';
    worker.dispatchEvent(new Event('statechange'));
    await turn();
    return notes;
  } finally {
    delete navigator.serviceWorker;
    globalThis.BroadcastChannel = real.BroadcastChannel;
    console.warn = real.warn;
  }
}

const registers = (value) => (option) => firstVisit(() => register('/sw.js', option(value)));

/** The scenarios by entry. */
export const WORKERS = {
  vite: {
    serviceWorker: Object.fromEntries(Object.keys(OF_BOTH).map((name) => [name, BUILDS])),
    writeServiceWorker: { ...OF_BOTH, base: writes('/docs/'), hashed: writes('push.js') },
  },
  register: {
    register: {
      onUpdate: 'it needs two versions; tests/browser/register.test.mjs deploys them',
      onOfflineReady: (option) => firstVisit((note) => register('/sw.js', option(note))),
      onError: (option) =>
        firstVisit((note) => register('/sw.js', option(note)), { isRefused: true }),
      scope: registers('/app/'),
      type: registers('module'),
    },
    watchUpdates: {
      onOfflineReady: (option) => firstVisit((note) => watchUpdates(undefined, option(note))),
    },
  },
};

/** The scenarios for a route of a generated worker, which is no parameter of a function. */
export const WORKER_ROUTE = {
  'a route of a generated worker': {
    destination: (option) => written(() => ({ routes: [{ ...ROUTE, ...option('image') }] })),
  },
};
