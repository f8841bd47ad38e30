/**
 * The part of RESP3 [1] that gateways and nodes use. Hand-written, because the parsers of the Redis
 * clients need Node, and the entries of engines have no WebAssembly module.
 *
 * [1] "RESP protocol specification",
 *     <https://redis.io/docs/latest/develop/reference/protocol-spec/>.
 */

import { DEPTH_MAX } from '../../wasm/numbers/wire.js';
import { joinBytes, utf8 } from '../links/wire.js';

/** An argument of a command, or its name. */
export type Argument = string | Uint8Array;

/** A reply. Bulk strings are bytes, simple strings are strings. */
export type Reply =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | ErrorReply
  | readonly Reply[]
  | ReadonlyMap<string, Reply>;

/** An error reply. Its first word is the kind of the error. */
export class ErrorReply {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A message that the server sends without a request. */
export class Push {
  /** Its elements; the first is its name. */
  readonly parts: readonly Reply[];

  constructor(parts: readonly Reply[]) {
    this.parts = parts;
  }
}

/** The limit on the number of elements in a message. */
const ELEMENTS_MAX = 8192;

const encoder = new TextEncoder();

/** Returns a command as an array of bulk strings. */
export function encodeCommand(args: readonly Argument[]): Uint8Array {
  const parts: Uint8Array[] = [encoder.encode(`*${args.length}\r\n`)];
  for (const word of args) {
    const bytes = typeof word === 'string' ? encoder.encode(word) : word;
    parts.push(encoder.encode(`$${bytes.length}\r\n`), bytes, END);
  }
  return joinBytes(parts);
}

/** Returns the messages of a frame; throws if one is malformed or incomplete. */
export function decodeAll(bytes: Uint8Array): (Reply | Push)[] {
  const reader = new Reader(bytes);
  const all: (Reply | Push)[] = [];
  while (!reader.isOver) {
    all.push(reader.message());
  }
  return all;
}

const END = encoder.encode('\r\n');
const CR = 13;
const LF = 10;

const PUSH = '>'.charCodeAt(0);

/** Reads one message after the other. */
class Reader {
  readonly #bytes: Uint8Array;
  #at = 0;
  #elements = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isOver(): boolean {
    return this.#at === this.#bytes.length;
  }

  message(): Reply | Push {
    this.#elements = 0;
    if (this.#bytes[this.#at] === PUSH) {
      this.#at++;
      return new Push(this.#array(1));
    }
    return this.#value(0);
  }

  #value(depth: number): Reply {
    this.#elements++;
    if (depth > DEPTH_MAX || this.#elements > ELEMENTS_MAX) {
      throw new Error('a message is too deep or too long');
    }
    const kind = String.fromCharCode(this.#bytes[this.#at++] ?? 0);
    switch (kind) {
      case '$':
        return this.#bulk();
      case '+':
        return this.#line();
      case '-':
        return new ErrorReply(this.#line());
      case ':':
        return this.#number();
      case '_':
        this.#line();
        return null;
      case '#':
        return this.#line() === 't';
      case '*':
        return this.#array(depth + 1);
      case '%':
        return this.#map(depth + 1);
      default:
        throw new Error(`unknown RESP type byte ${kind.charCodeAt(0)}`);
    }
  }

  #bulk(): Uint8Array | null {
    const length = this.#number();
    if (length === -1) {
      return null;
    }
    const start = this.#at;
    this.#at += length + END.length;
    if (length < 0 || this.#at > this.#bytes.length || this.#bytes[this.#at - 1] !== LF) {
      throw new Error('a string is incomplete');
    }
    return this.#bytes.subarray(start, start + length);
  }

  #array(depth: number): Reply[] {
    return Array.from({ length: this.#length() }, () => this.#value(depth));
  }

  #map(depth: number): Map<string, Reply> {
    const pairs = new Map<string, Reply>();
    for (let left = this.#length(); left > 0; left--) {
      pairs.set(textOf(this.#value(depth)), this.#value(depth));
    }
    return pairs;
  }

  #length(): number {
    const length = this.#number();
    if (length < 0 || length > ELEMENTS_MAX) {
      throw new Error('a message has too many elements');
    }
    return length;
  }

  #number(): number {
    const text = this.#line();
    if (!/^-?\d{1,16}$/.test(text)) {
      throw new Error('a number is malformed');
    }
    return Number(text);
  }

  #line(): string {
    const end = this.#bytes.indexOf(CR, this.#at);
    if (end < 0 || this.#bytes[end + 1] !== LF) {
      throw new Error('a line is incomplete');
    }
    const text = utf8.decode(this.#bytes.subarray(this.#at, end));
    this.#at = end + END.length;
    return text;
  }
}

/** Returns a simple or bulk string as text, and `''` for other replies. */
export function textOf(answer: Reply | undefined): string {
  if (answer instanceof Uint8Array) return utf8.decode(answer);
  return typeof answer === 'string' ? answer : '';
}
