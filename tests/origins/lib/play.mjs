/** Runs one scenario with one client and one origin. Each run has its own file. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { letTimePass, until } from '../../lib/wait.mjs';
import { hasRightLength, isRight, REQUESTS } from './requests.mjs';
import { folderOf, SCENARIOS } from './scenarios.mjs';

const HOUR_SECONDS = 3600;
const YEAR_AGO_SECONDS = Math.floor(Date.now() / 1000) - 365 * 24 * HOUR_SECONDS;

/** A real wait that outlasts a one-second lifetime, since Chromium's cache clock cannot be set. */
const EXPIRY_MS = 1500;

/** The scenario steps that are not requests. */
const EVENTS = {
  change: ({ file }) => file.write(HOUR_SECONDS),
  changeAtOnce: ({ file }) => file.write(0.5),
  rollBack: ({ file }) => file.write(-HOUR_SECONDS),
  remove: ({ file }) => file.remove(),
  hide: ({ file }) => file.hide(),
  publish: ({ file }) => file.publish(),
  moveToFolder: ({ file }) => file.moveToFolder(),
  moveToCdn: ({ route }) => (route.isOnCdn = true),
  expire: () => letTimePass(EXPIRY_MS),
  restart: ({ client }) => client.restart?.(),
};

/**
 * Runs a scenario. Resolves with the `wrong` answers, the steps with a wrong `Content-Length`
 * (`wrongLengths`), the `log` of the origin's statuses, and the number of `downloads`. The origin
 * at `port` serves the folder `root`, and `open` opens the client.
 */
export async function play(name, open, { relay, root, port }) {
  const { steps, options, countsRequests } = SCENARIOS[name];
  const route = relay.addRoute(folderOf(name), port, SCENARIOS[name]);
  const { folder, log } = route;
  const pathname = folder + (steps.includes('moveToFolder') ? 'tides' : 'tides.json');
  const url = relay.url + pathname;
  const file = new ServedFile(path.join(root, pathname));
  const client = open(options);
  const wrong = [];
  const wrongLengths = [];
  let first;
  for (const step of steps.split(' ')) {
    if (step in EVENTS) {
      await EVENTS[step]({ file, route, client });
      continue;
    }
    const logged = log.length;
    const answer = await client.ask(url, REQUESTS[step].init?.(first));
    first ??= answer;
    const { text } = file;
    if (!isRight(step, answer, { text, first, isUnchanged: text === first.text })) {
      wrong.push(`${step}=${answer.status}`);
    }
    if (step !== 'head' && !hasRightLength(answer)) wrongLengths.push(step);
    if (step === 'getStale') {
      await until('the origin has answered the refresh', () => log.length > logged);
      await client.refreshed?.(url);
    }
  }
  await client.close?.();
  assert.notEqual(log.length, 0, 'no request has reached the origin');
  const further = countsRequests ? log.slice(2).length : 0;
  const downloads = log.filter((status) => status === '200').length + further;
  return { wrong, wrongLengths, log, downloads };
}

/** A file that is about a year old, and large enough to be compressed. */
class ServedFile {
  /** Its content, or `undefined` while it is removed or hidden. */
  text;
  #path;
  #version = 0;

  constructor(file) {
    this.#path = file;
    this.write(0);
  }

  /** Writes new content of the same length, with an mtime `seconds` after the first version's. */
  write(seconds) {
    const tides = Array.from({ length: 150 }, (_, index) => `tide ${index * 7919}`);
    this.text = JSON.stringify({ version: ++this.#version, tides });
    mkdirSync(path.dirname(this.#path), { recursive: true });
    writeFileSync(this.#path, this.text);
    utimesSync(this.#path, YEAR_AGO_SECONDS + seconds, YEAR_AGO_SECONDS + seconds);
  }

  remove() {
    rmSync(this.#path);
    this.text = undefined;
  }

  /** Turns the file into a draft, which the API origins send with status 404. */
  hide() {
    renameSync(this.#path, `${this.#path}.draft`);
    this.text = undefined;
  }

  publish() {
    renameSync(`${this.#path}.draft`, this.#path);
    this.text = readFileSync(this.#path, 'utf8');
  }

  /** Replaces the file with a folder that has an older index page, so that its URL redirects. */
  moveToFolder() {
    this.remove();
    this.#path = path.join(this.#path, 'index.html');
    this.write(-HOUR_SECONDS);
  }
}
