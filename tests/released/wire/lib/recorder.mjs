/** Writes down what is said between programs and nodes, as `tape.mjs` reads it. */
import { writeFileSync } from 'node:fs';

import { WebSocket } from 'ws';

import { until } from '../../../lib/wait.mjs';
import { msOf, named, nameIn, split, toLine } from './tape.mjs';

/** One conversation that is being written down. */
export class Recorder {
  /** Lines, and the lines of commands with those of their answers. */
  #lines = [];
  #unanswered = [];
  #names = new Map();
  #counts = {};
  #setup;

  constructor(setup = {}) {
    this.#setup = { ...setup };
  }

  /** Notes what the program does. */
  call(name) {
    this.#lines.push([`= ${name}`]);
  }

  /** Notes what was said to a node, which draws new names. */
  said(bytes, kind = '>') {
    for (const message of split(bytes)) {
      const text = named(message, (what, part) => {
        if (!this.#names.has(part)) this.#names.set(part, this.#nameOf(what, part));
        return this.#names.get(part);
      });
      const pair = [`${kind} ${toLine(text)}`];
      this.#lines.push(pair);
      if (kind === '>') this.#unanswered.push(pair);
    }
  }

  /** Notes what a node has said: each answer behind its command. */
  heard(bytes) {
    for (const message of split(bytes)) {
      const line = toLine(named(message, nameIn(this.#names, message)));
      if (message.startsWith('>')) this.#lines.push([`^ ${line}`]);
      else this.#unanswered.shift().push(`< ${line}`);
    }
  }

  /** Returns a WebSocket whose messages are written down. */
  socket() {
    const recorder = this;
    return class extends WebSocket {
      constructor(url, protocols) {
        super(url, protocols);
        recorder.#setup.protocols = protocols;
        this.on('message', (data) => recorder.heard(Buffer.from(data).toString('latin1')));
      }

      send(frame) {
        recorder.said(Buffer.from(frame).toString('latin1'));
        super.send(frame);
      }
    };
  }

  /** Returns a `fetch` whose bodies are written down. */
  fetch(fetch) {
    return async (url, { headers, body, ...options }) => {
      Object.assign(this.#setup, { path: new URL(url).pathname, headers });
      this.said(Buffer.from(body).toString('latin1'));
      const response = await fetch(url, { headers, body, ...options });
      this.heard(Buffer.from(await response.clone().arrayBuffer()).toString('latin1'));
      return response;
    };
  }

  /** Resolves when every command has its answer. */
  async settled() {
    await until('every command has its answer', () => this.#unanswered.length === 0);
  }

  /** Writes the file. Versions are numbered as they are ordered, whoever came first. */
  save(file) {
    const drawn = [...this.#names].filter(([, name]) => name.startsWith('version'));
    const order = drawn.map(([part]) => part).sort();
    const numbers = new Map(
      drawn.map(([part, name]) => [name.replace(/ \+.*/, ''), order.indexOf(part) + 1]),
    );
    const lines = [`! ${JSON.stringify(this.#setup)}`, ...this.#lines.flat()].map((line) =>
      line.replace(/‹(version \d+)/g, (_, name) => `‹version ${numbers.get(name)}`),
    );
    writeFileSync(file, `${lines.join('\n')}\n`);
  }

  #nameOf(what, part) {
    const aheadMs = (ms) => Math.round((ms - Date.now()) / 1000) * 1000;
    if (what === 'time') return `time +${aheadMs(Number(part))}`;
    const number = (this.#counts[what] = (this.#counts[what] ?? 0) + 1);
    const ahead = what === 'version' ? aheadMs(msOf(part)) : 0;
    return `${what} ${number}${ahead === 0 ? '' : ` +${ahead}`}`;
  }
}
