/** Records the messages between clients and nodes, in the format that `tape.mjs` reads. */
import { writeFileSync } from 'node:fs';

import { WebSocket } from 'ws';

import { until } from '../../../lib/wait.mjs';
import { msOf, named, nameIn, split, toLine } from './tape.mjs';

/** The recording of one conversation. */
export class Recorder {
  /** Groups of lines. A command is in one group with its reply. */
  #lines = [];
  #unanswered = [];
  #names = new Map();
  #counts = {};
  #setup;

  constructor(setup = {}) {
    this.#setup = { ...setup };
  }

  /** Records the start of a client call. */
  call(name) {
    this.#lines.push([`= ${name}`]);
  }

  /** Records commands sent to a node, and assigns placeholders to new variable parts. */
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

  /** Records a node's replies and pushes. Each reply is placed after its command. */
  heard(bytes) {
    for (const message of split(bytes)) {
      const line = toLine(named(message, nameIn(this.#names, message)));
      if (message.startsWith('>')) this.#lines.push([`^ ${line}`]);
      else this.#unanswered.shift().push(`< ${line}`);
    }
  }

  /** Returns a WebSocket class that records its messages. */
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

  /** Returns a `fetch` that records request and response bodies. */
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

  /** Writes the file. Versions are numbered in their sort order, not in order of appearance. */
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
