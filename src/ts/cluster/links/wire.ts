/** Frame transport helpers for clients, nodes and gateways: constants, bytes and sockets. */

import { base64url } from '../../base/bytes-io.js';
import type { WebSocketConstructor } from '../../base/platform.js';
import { PROTOCOL, FRAMES_TYPE } from '../../wasm/numbers/links.js';

/** The beginning of a second subprotocol, which holds the token. The server never selects it. */
export const BEARER_PROTOCOL = 'bearer.';
export { FRAME_BYTES_MAX } from '../../wasm/numbers/wire.js';
export { HANDSHAKE_MS } from '../../wasm/numbers/timing.js';

/** No bytes. */
export const NOTHING: Uint8Array = /* @__PURE__ */ new Uint8Array(0);

/** Concatenates arrays; a single array is not copied. Browsers have no `Buffer.concat`. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) {
    return parts[0]!;
  }
  const joined = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

/** The most chunks that are kept apart. Each takes hundreds of bytes, even if it holds only one. */
const CHUNKS_MAX = 256;

/** Joins all chunks that `next` returns; `undefined` if they have more than `bytesMax` bytes. */
export async function joinChunks(
  next: () => Promise<Uint8Array | undefined>,
  bytesMax: number,
): Promise<Uint8Array | undefined> {
  const blocks: Uint8Array[] = [];
  const chunks: Uint8Array[] = [];
  let length = 0;
  for (let chunk = await next(); chunk !== undefined; chunk = await next()) {
    length += chunk.length;
    if (length > bytesMax) {
      return undefined;
    }
    if (chunks.push(chunk) === CHUNKS_MAX) {
      blocks.push(joinBytes(chunks.splice(0)));
    }
  }
  return joinBytes([...blocks, ...chunks]);
}

/** Reads a body. Stops and returns `undefined` once it exceeds `bytesMax` bytes. */
export async function readBody(
  { body }: Request | Response,
  bytesMax: number,
): Promise<Uint8Array | undefined> {
  const reader = body?.getReader();
  try {
    return await joinChunks(async () => (await reader?.read())?.value, bytesMax);
  } finally {
    reader?.cancel().catch(() => undefined);
  }
}

/** Returns bytes as hexadecimal digits. Supported browsers may lack `toHex`. */
export function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Decodes UTF-8. It keeps a leading U+FEFF, which is part of a key like any other character. */
export const utf8 = /* @__PURE__ */ new TextDecoder('utf-8', { ignoreBOM: true });

/** Decodes Base64, or throws. Supported browsers may lack `Uint8Array.fromBase64`. */
export function fromBase64(text: string): Uint8Array {
  const characters = atob(text);
  const bytes = new Uint8Array(characters.length);
  for (let at = 0; at < bytes.length; at++) {
    bytes[at] = characters.charCodeAt(at);
  }
  return bytes;
}

/** Decodes Base64url, or throws. */
export function fromBase64url(text: string): Uint8Array {
  return fromBase64(text.replaceAll('-', '+').replaceAll('_', '/'));
}

/** Sends a frame by `POST {url}/v1/frames`. */
export function postFrame(
  url: string,
  token: string | undefined,
  frame: Uint8Array,
  signal: AbortSignal,
): Promise<Response> {
  return fetch(`${url}/v1/frames`, {
    method: 'POST',
    headers: {
      'content-type': FRAMES_TYPE,
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
    },
    body: frame as Uint8Array<ArrayBuffer>,
    signal,
    // A redirect would send the token to another server. Edge workers do not support `error`.
    redirect: 'manual',
  });
}

/** The part of a client's WebSocket that is used: the browser's, Node's own, or that of `ws`. */
export interface ClientSocket {
  binaryType: string;
  readonly bufferedAmount: number;
  readonly readyState: number;
  onopen: (() => void) | null;
  onmessage: ((event: { readonly data: unknown }) => void) | null;
  onclose: ((event: CloseReason) => void) | null;
  onerror: ((event: CloseReason) => void) | null;
  send(frame: Uint8Array): void;
  close(): void;
  /** Closes it without the closing handshake; `ws` and Bun have this. */
  terminate?(): void;
}

/** The event of a socket that has closed or failed. */
export interface CloseReason {
  readonly code?: unknown;
  readonly message?: unknown;
  /** The cause, which `ws` reports and the platforms' own sockets do not. */
  readonly error?: unknown;
}

/** Returns the HTTP status of a failed handshake, which `ws` reports; `NaN` if it is unknown. */
export function statusOf({ message }: CloseReason): number {
  return Number(/ ([1-5]\d\d)$/.exec(String(message))?.[1]);
}

/** The statuses with which a node refuses a token. */
export const TOKEN_STATUSES: readonly number[] = [401, 403, 429];

/** Of two failed handshakes, returns the first, unless the second is about the token. */
export function mainFailure(first: CloseReason | undefined, second: CloseReason): CloseReason {
  return TOKEN_STATUSES.includes(statusOf(second)) ? second : (first ?? second);
}

/**
 * Opens a WebSocket to a node or gateway. The token is sent as a subprotocol, because a browser's
 * socket takes no headers and a URL would end up in logs.
 */
export function newSocket(
  WebSocket: WebSocketConstructor,
  url: string,
  token: string | undefined,
): ClientSocket {
  const bearer = token === undefined ? [] : [BEARER_PROTOCOL + base64url(token.trim())];
  const socket = new WebSocket(url, [PROTOCOL, ...bearer]) as ClientSocket;
  socket.binaryType = 'arraybuffer';
  return socket;
}

/** Removes the listeners of a socket that is about to be closed. */
export function muteSocket(socket: ClientSocket): void {
  socket.onopen = null;
  socket.onmessage = null;
  socket.onclose = null;
  // `ws` emits an error if a socket is closed before it is open; without a listener that ends the
  // process.
  socket.onerror = () => undefined;
}
