/**
 * Frames of versioned commands as the arguments of a script: `src/cluster/wire/request.rs` has the
 * bytes.
 */

import type { Argument } from './redis-link.js';

/** The commands of a frame. */
export interface RegisterFrame {
  /** The epoch of whoever asks, in digits. */
  readonly epoch: string;
  /** The args of each command as the script takes them. */
  readonly commands: readonly (readonly Argument[])[];
}

const LETTERS: Readonly<Record<string, string>> = {
  'TC.HELLO': 'H',
  'TC.GET': 'G',
  'TC.PUT': 'P',
  'TC.TOUCH': 'T',
  'TC.CLEAR': 'C',
  'TC.LEASE': 'L',
  'TC.NODES': 'N',
};

const [ARRAY, STRING, LINE_FEED] = [0x2a, 0x24, 0x0a];
const decoder = new TextDecoder();

/**
 * Returns what a frame says, which has to begin with a greeting.
 * @throws {TypeError} It is no frame of a client of ours.
 */
export function readFrame(frame: Uint8Array): RegisterFrame {
  let at = 0;
  const length = (kind: number): number => {
    const end = frame.indexOf(LINE_FEED, at);
    const digits = decoder.decode(frame.subarray(at + 1, end - 1));
    if (frame[at] !== kind || end < 0 || !/^\d{1,7}$/.test(digits)) {
      throw broken();
    }
    at = end + 1;
    return Number(digits);
  };
  const word = (): Uint8Array => {
    const bytes = length(STRING);
    const start = at;
    at += bytes + 2;
    if (at > frame.length) {
      throw broken();
    }
    return frame.subarray(start, at - 2);
  };
  let epoch = '';
  const commands: Argument[][] = [];
  while (at < frame.length) {
    const [name, ...args] = Array.from({ length: length(ARRAY) }, word);
    const letter = LETTERS[decoder.decode(name)];
    if (letter === undefined || (letter !== 'H' && epoch === '')) {
      throw broken();
    }
    if (letter === 'H') {
      epoch = decoder.decode(args[1]);
    }
    // A server compares nothing of what clients know of the nodes.
    const given = letter === 'N' ? [] : args;
    commands.push([letter, String(given.length), ...given]);
  }
  if (!/^\d{1,16}$/.test(epoch)) {
    throw broken();
  }
  return { epoch, commands };
}

function broken(): TypeError {
  return new TypeError('the frame holds no versioned commands behind a greeting');
}
