/**
 * A node, or a gateway, of a released version, as far as it was recorded: it answers what was said
 * then as it was answered then, and all else as a command that it does not know.
 */
import { once } from 'node:events';
import http from 'node:http';

import { WebSocketServer } from 'ws';

import { version } from '../../../lib/cluster/resp.mjs';
import { LONG_TIMEOUT_MS } from '../../../lib/wait.mjs';
import { named, split, toLine } from './tape.mjs';

const FRAMES_TYPE = 'application/vnd.tidecache.resp3';

/** What nodes of 0.1.0 answer to a command that they do not know. */
const UNKNOWN = { answer: '-ERR unknown command\r\n', pushes: [] };

/** The longest timeout in the answer to a greeting: a setting of the node that was recorded. */
const MAX_TIMEOUT = /(?<=^\*\d+\r\n\+hello\r\n(?::[^\r]+\r\n){4}:)\d+/;

/** One that listens. */
export class RecordedNode {
  /** What it was asked and does not know, as lines. */
  unknown = [];
  /** The call that is being made. */
  #call;
  #said;
  #bytes = new Map();
  #server = http.createServer((request, response) => this.#post(request, response));
  #sockets = new WebSocketServer({ server: this.#server });

  /** Starts one that answers by a tape. */
  static async start({ setup, calls }) {
    const node = new RecordedNode();
    node.setup = setup;
    node.#said = calls.flatMap(exchanges);
    node.#sockets.on('connection', (socket) => node.#accept(socket));
    node.#server.listen(0, '127.0.0.1');
    await once(node.#server, 'listening');
    const { port } = node.#server.address();
    return Object.assign(node, { url: `ws://127.0.0.1:${port}`, http: `http://127.0.0.1:${port}` });
  }

  /** Says which call comes next. */
  begin(call) {
    this.#call = call;
  }

  /** Plays what another program said then: those who listen are pushed the news of it. */
  other() {
    const found = this.#said.find(({ kind, isPlayed }) => kind === '~' && !isPlayed);
    found.isPlayed = true;
    for (const socket of this.#sockets.clients) this.#send(socket, found.pushes);
  }

  end() {
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#server.closeAllConnections();
    this.#server.close();
  }

  #accept(socket) {
    socket.on('message', (data) => {
      for (const command of split(data.toString('latin1'))) {
        const { answer, pushes } = this.#answer(command);
        this.#send(socket, [answer, ...pushes]);
      }
    });
  }

  #send(socket, messages) {
    for (const message of messages) socket.send(Buffer.from(this.#fill(message), 'latin1'));
  }

  async #post(request, response) {
    const parts = await request.toArray();
    const said = split(Buffer.concat(parts).toString('latin1'));
    const { path, headers } = this.setup;
    const isSame =
      request.method === 'POST' &&
      request.url === path &&
      Object.entries(headers).every(([name, value]) => request.headers[name] === value);
    if (!isSame) this.unknown.push(`${request.method} ${request.url}, or its headers`);
    const answers = said.map((command) => this.#fill(this.#answer(command).answer));
    response.writeHead(isSame ? 200 : 400, { 'content-type': FRAMES_TYPE });
    response.end(Buffer.from(answers.join(''), 'latin1'));
  }

  /** Returns what was answered to such a command, within the same call if it was said there. */
  #answer(command) {
    // What clients say behind a greeting, and go on if a node does not know it.
    if (/^\*\d+\r\n\$8\r\nTC\.NODES\r\n/.test(command)) return UNKNOWN;
    const parts = [];
    const shape = shapeOf(named(command, (kind, part) => (parts.push(part), kind)));
    const alike = this.#said.filter((one) => one.kind === '>' && one.shape === shape);
    const found =
      alike.find(({ call, isPlayed }) => call === this.#call && !isPlayed) ??
      alike.findLast(({ isPlayed }) => isPlayed) ??
      alike[0];
    if (found === undefined) {
      this.unknown.push(toLine(command).slice(0, 300));
      return UNKNOWN;
    }
    found.isPlayed = true;
    found.names.forEach((name, at) => this.#bytes.set(name, parts[at]));
    return found;
  }

  /** Puts in what the client has said by that name; else what is the node's own. */
  #fill(text) {
    return text.replace(/‹([^›]+)›/g, (_, name) => this.#bytes.get(name) ?? ownOf(name, text));
  }
}

/** Returns each command with its answer, and the pushes that came after it. */
function exchanges({ call, messages }) {
  const all = [];
  for (const { kind, text } of messages) {
    if (kind === '<') all.at(-1).answer = text.replace(MAX_TIMEOUT, LONG_TIMEOUT_MS);
    else if (kind === '^') all.at(-1).pushes.push(text);
    else {
      const names = [...text.matchAll(/‹([^›]+)›/g)].map(([, name]) => name);
      all.push({ call, kind, shape: shapeOf(text), names, pushes: [] });
    }
  }
  return all;
}

/**
 * Returns a command without the numbers of its names, without how long a lease is to last, which old
 * nodes read as any number, and without the value that it stores: whether old programs can read that
 * only they can say.
 */
function shapeOf(text) {
  const shape = text.replace(/‹([a-z]+)[^›]*›/g, '‹$1›');
  const put = /^(\*6\r\n\$6\r\nTC\.PUT\r\n(?:\$\d+\r\n[^\r]*\r\n){4})\$/.exec(shape);
  const store =
    /^(\*\d\r\n\$8\r\nTC\.STORE\r\n\$\d+\r\n[^\r]*\r\n)\$\d+\r\n(\xff\x01[^]\0‹version›)/;
  const lease = /^(\*4\r\n\$8\r\nTC\.(?:LEASE|CLAIM)\r\n[^]*?)\$\d\r\n[1-9]\d*\r\n$/;
  return put?.[1] ?? shape.replace(store, '$1$2').replace(lease, '$1‹ms›');
}

/** Returns what is the node's own in an answer or a push. */
function ownOf(name, text) {
  switch (name) {
    case 'time':
      return `${Date.now()}`;
    case 'left':
      return '59999';
    case 'version':
      // News are of the present; what it has forgotten is older than all that is written now.
      return Buffer.from(version(text.startsWith('>') ? Date.now() : 1)).toString('latin1');
    case 'release':
      return '$5\r\n7.0.0';
    case 'server':
      return '$11\r\n127.0.0.1:1';
    default:
      throw new Error(`nobody has said ‹${name}›`);
  }
}
