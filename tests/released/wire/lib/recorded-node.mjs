/**
 * A mock of a released node or gateway, based on a recording. It gives the recorded replies to the
 * recorded commands. It also accepts the notes of loads, and treats all other commands as unknown.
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

/**
 * The commands that store a note after a slow load fails, with the replies of a node and a gateway.
 * The recordings have none, but nodes of 0.1.0 treat them as ordinary writes.
 */
const NOTE_WRITES = new Map([
  ['*6\r\n$6\r\nTC.PUT\r\n‹note›$16\r\n‹version›\r\n$13\r\n‹time›\r\n$1\r\n0\r\n', '+OK\r\n'],
  ['*4\r\n$8\r\nTC.STORE\r\n‹note›\xff\x01\0\0‹version›\x02\r\n$4\r\n2000\r\n', ':1\r\n'],
]);
const NOTE_KEY = /\$30\r\n\xef\xbf\xbftidecache:e[\da-f]{16}\r\n/;

/**
 * Matches the maximum timeout and the maximum clock drift in a handshake reply. Both were settings
 * of the recorded node. The mock raises them, since a pause during the handshake puts the client's
 * clock ahead, and the mock cannot reject an early write as a real node does.
 */
const TIME_LIMITS = /(?<=^\*\d+\r\n\+hello\r\n(?::[^\r]+\r\n){4}:)\d+\r\n:\d+/;
const DRIFT_MS = LONG_TIMEOUT_MS / 2;
const RAISED_LIMITS = `${LONG_TIMEOUT_MS}\r\n:${DRIFT_MS}`;

/** A server that replays the replies of a recorded node. */
export class RecordedNode {
  /** The unknown commands that it has received, one line each. */
  unknown = [];
  /** How many notes of loads it has received. */
  notes = 0;
  /** The name of the client call in progress. */
  #call;
  #said;
  #bytes = new Map();
  #server = http.createServer((request, response) => this.#post(request, response));
  #sockets = new WebSocketServer({ server: this.#server });

  /** Starts a server that answers from a recording (a tape). */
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

  /** Sets the client call whose commands come next. */
  begin(call) {
    this.#call = call;
  }

  /**
   * Replays the next command of a second client, by sending its pushes to all connected clients.
   */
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

  /**
   * Returns the recorded reply to a command of this shape, preferring one from the current call.
   */
  #answer(command) {
    // Clients send `TC.NODES` after the handshake, and continue if the node does not know it.
    if (/^\*\d+\r\n\$8\r\nTC\.NODES\r\n/.test(command)) return UNKNOWN;
    const parts = [];
    const shape = shapeOf(named(command, (kind, part) => (parts.push(part), kind)));
    const noted = NOTE_WRITES.get(shape.replace(NOTE_KEY, '‹note›'));
    if (noted !== undefined) {
      this.notes++;
      return { answer: noted, pushes: [] };
    }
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

  /**
   * Fills each placeholder with the bytes that the client has sent for it, or else the node's own.
   */
  #fill(text) {
    return text.replace(/‹([^›]+)›/g, (_, name) => this.#bytes.get(name) ?? ownOf(name, text));
  }
}

/** Returns each command with its answer, and the pushes that came after it. */
function exchanges({ call, messages }) {
  const all = [];
  for (const { kind, text } of messages) {
    if (kind === '<') all.at(-1).answer = text.replace(TIME_LIMITS, RAISED_LIMITS);
    else if (kind === '^') all.at(-1).pushes.push(text);
    else {
      const names = [...text.matchAll(/‹([^›]+)›/g)].map(([, name]) => name);
      all.push({ call, kind, shape: shapeOf(text), names, pushes: [] });
    }
  }
  return all;
}

/**
 * Returns the shape of a command, by which it is matched with the recording. It omits the numbers
 * of placeholders, the duration of a lease, for which old nodes accept any number, and the stored
 * value. Only old clients can tell whether they can read that value.
 */
function shapeOf(text) {
  const shape = text.replace(/‹([a-z]+)[^›]*›/g, '‹$1›');
  const put = /^(\*6\r\n\$6\r\nTC\.PUT\r\n(?:\$\d+\r\n[^\r]*\r\n){4})\$/.exec(shape);
  const store =
    /^(\*\d\r\n\$8\r\nTC\.STORE\r\n\$\d+\r\n[^\r]*\r\n)\$\d+\r\n(\xff\x01[^]\0‹version›)/;
  const lease = /^(\*4\r\n\$8\r\nTC\.(?:LEASE|CLAIM)\r\n[^]*?)\$\d\r\n[1-9]\d*\r\n$/;
  return put?.[1] ?? shape.replace(store, '$1$2').replace(lease, '$1‹ms›');
}

/** Returns the value for a placeholder that the node itself generates in a reply or a push. */
function ownOf(name, text) {
  switch (name) {
    case 'time':
      return `${Date.now()}`;
    case 'left':
      return '59999';
    case 'version': {
      // A push is newer than the client's writes, even if its clock is ahead. The others are older.
      const ms = text.startsWith('>') ? Date.now() + DRIFT_MS : 1;
      return Buffer.from(version(ms)).toString('latin1');
    }
    case 'release':
      return '$5\r\n7.0.0';
    case 'server':
      return '$11\r\n127.0.0.1:1';
    default:
      throw new Error(`nobody has said ‹${name}›`);
  }
}
