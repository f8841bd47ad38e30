/**
 * RESP3 as a gateway speaks it: commands to bytes, and messages of whole answers back.
 *
 * [1] "RESP protocol specification",
 *     <https://redis.io/docs/latest/develop/reference/protocol-spec/>.
 */

import { joinBytes } from '../links/wire.js';

/** An argument of a command, or its name. */
export type Argument = string | Uint8Array;

/** An answer: bulk strings are bytes, the other texts are texts. */
export type Reply =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | ErrorReply
  | readonly Reply[]
  | ReadonlyMap<string, Reply>;

/** What a server says instead of an answer. */
export class ErrorReply {
  /** What it has said. */
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  /** The first word: the kind of the error. */
  get kind(): string {
    return this.text.split(' ', 1)[0]!;
  }
}

/** What a server says without being asked. */
export class Push {
  /** What it is made of, its name first. */
  readonly parts: readonly Reply[];

  constructor(parts: readonly Reply[]) {
    this.parts = parts;
  }
}

/** The bytes are no whole messages. */
export class WireError extends Error {}

/** Asks a gateway what engine it has, in the version of the commands that is spoken here. */
export const HELLO: readonly Argument[] = ['TC.ENGINE', '1'];

/** The longest frame. */
export const FRAME_BYTES_MAX = 2 ** 20 + 4096;

/** As deep as answers nest, and as many elements as one has. */
const DEPTH_MAX = 8;
const ELEMENTS_MAX = 8192;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Returns a command as an array of bulk strings. */
export function encodeCommand(args: readonly Argument[]): Uint8Array {
  const parts: Uint8Array[] = [encoder.encode(`*${args.length}\r\n`)];
  for (const word of args) {
    const bytes = typeof word === 'string' ? encoder.encode(word) : word;
    parts.push(encoder.encode(`$${bytes.length}\r\n`), bytes, END);
  }
  return joinBytes(parts);
}

/**
 * Returns the answers and pushes of a message.
 * @throws {WireError} it is not made of whole ones.
 */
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
    return this.#answer(0);
  }

  #answer(depth: number): Reply {
    this.#elements++;
    if (depth > DEPTH_MAX || this.#elements > ELEMENTS_MAX) {
      throw new WireError('an answer is too deep or too long');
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
        return this.#number(this.#line());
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
        throw new WireError(`no answer begins with the byte ${kind.charCodeAt(0)}`);
    }
  }

  #bulk(): Uint8Array | null {
    const length = this.#number(this.#line());
    if (length === -1) {
      return null;
    }
    const start = this.#at;
    this.#at += length + END.length;
    if (length < 0 || this.#at > this.#bytes.length || this.#bytes[this.#at - 1] !== LF) {
      throw new WireError('a string is not whole');
    }
    return this.#bytes.subarray(start, start + length);
  }

  #array(depth: number): Reply[] {
    const length = this.#length();
    return Array.from({ length }, () => this.#answer(depth));
  }

  #map(depth: number): Map<string, Reply> {
    const pairs = new Map<string, Reply>();
    for (let left = this.#length(); left > 0; left--) {
      pairs.set(textOf(this.#answer(depth)), this.#answer(depth));
    }
    return pairs;
  }

  #length(): number {
    const length = this.#number(this.#line());
    if (length < 0 || length > ELEMENTS_MAX) {
      throw new WireError('an answer has too many elements');
    }
    return length;
  }

  #number(text: string): number {
    if (!/^-?\d{1,16}$/.test(text)) {
      throw new WireError('a number is not written as one');
    }
    return Number(text);
  }

  #line(): string {
    const end = this.#bytes.indexOf(CR, this.#at);
    if (end < 0 || this.#bytes[end + 1] !== LF) {
      throw new WireError('a line is not whole');
    }
    const text = decoder.decode(this.#bytes.subarray(this.#at, end));
    this.#at = end + END.length;
    return text;
  }
}

const PUSH = '>'.charCodeAt(0);

/** Returns the text of an answer, an empty one of what is none. */
export function textOf(answer: Reply | undefined): string {
  if (answer instanceof Uint8Array) return decoder.decode(answer);
  return typeof answer === 'string' ? answer : '';
}
