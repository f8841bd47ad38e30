/** Low-level clients that send arbitrary commands to a node, valid or not. */
import { WebSocket } from 'ws';

import { command, commands, replies } from './resp.mjs';

export const PROTOCOL = 'tidecache.resp3.v1';
export const FRAMES_TYPE = 'application/vnd.tidecache.resp3';
/** The largest frame that a node accepts. */
export const FRAME_BYTES_MAX = (1 << 20) + 4096;

/** Each of these shows that a proxy has forwarded a request. */
export const PROXY_HEADERS = [
  { Forwarded: 'for=192.0.2.1' },
  { 'X-Forwarded-For': '192.0.2.1' },
  { 'X-Forwarded-Host': 'app.test' },
  { 'X-Forwarded-Proto': 'https' },
  { 'X-Real-IP': '192.0.2.1' },
];

/** Returns the WebSocket subprotocol that carries a token. */
export function bearer(token) {
  return `bearer.${Buffer.from(token).toString('base64url')}`;
}

/** The token that {@link post} and {@link ask} send, since `node.fetch` needs one. */
export const TOKEN = 'the-token-of-fetch';
export const AUTHORIZED = { authorization: `Bearer ${TOKEN}` };

/** Returns an HTTP request for `/v1/frames`, whose body has encoded commands. */
export function frames(body, headers = {}, url = 'http://node.test/v1/frames') {
  const all = { 'content-type': FRAMES_TYPE, ...headers };
  return new Request(url, { method: 'POST', headers: all, body });
}

/** Passes a frame to `node.fetch`, and resolves with the bytes of the replies. */
export async function post(node, frame) {
  const response = await node.fetch(frames(frame, AUTHORIZED));
  return new Uint8Array(await response.arrayBuffer());
}

/** Sends commands to a node in one HTTP body, and resolves with the replies. */
export async function ask(node, ...list) {
  return replies(await post(node, commands(...list)));
}

/** A WebSocket to a node. */
export class Client {
  /** The RESP values that have arrived, and that `take` has not returned yet. */
  heard = [];
  #waiting = [];

  constructor(socket, textOf) {
    this.socket = socket;
    socket.on('message', (data) => {
      this.heard.push(...replies(data, textOf));
      this.#waiting.splice(0).forEach((resolve) => resolve());
    });
    // The `close` event follows each error.
    socket.on('error', () => undefined);
    this.closed = new Promise((resolve) => {
      socket.on('close', resolve);
    });
  }

  /** Connects, or rejects with the HTTP status. `textOf` decodes strings, by default as UTF-8. */
  static async open(url, { token, protocols = [PROTOCOL], textOf, ...options } = {}) {
    const offered = token === undefined ? protocols : [...protocols, bearer(token)];
    const socket = new WebSocket(url, offered, options);
    const client = new Client(socket, textOf);
    await new Promise((resolve, reject) => {
      socket.on('open', resolve);
      socket.on('unexpected-response', (_request, response) => {
        socket.terminate();
        reject(new Error(`status ${response.statusCode}`));
      });
    });
    return client;
  }

  /** Sends commands, and resolves with one value for each. */
  async ask(...list) {
    this.socket.send(commands(...list));
    return this.take(list.length);
  }

  /** Sends one command. */
  send(...words) {
    this.socket.send(command(words));
  }

  /** Resolves with the next `count` values. */
  async take(count) {
    while (this.heard.length < count) {
      if (this.socket.readyState === WebSocket.CLOSED) {
        throw new Error('the connection is closed');
      }
      await Promise.race([
        new Promise((resolve) => {
          this.#waiting.push(resolve);
        }),
        this.closed,
      ]);
    }
    return this.heard.splice(0, count);
  }

  /** Closes the connection, and waits until it is closed. */
  async close() {
    this.socket.close();
    await this.closed;
  }
}
