/** Bytes as files have them, packed or not, to the lines of their text. */

/** @typedef {AsyncIterable<Uint8Array>} Chunks */

/** A line that is longer is none: the file is no text, or one long JSON. */
const LINE_CHARS_MAX = 1 << 20;
/** The bytes that tell the encoding. */
const HEAD_BYTES = 1 << 16;

/** How archives begin, a character a byte. */
const ARCHIVES = Object.entries({
  tar: { at: 257, marks: ['ustar\0', 'ustar  \0'] },
  zip: { at: 0, marks: ['PK\x03\x04', 'PK\x05\x06'] },
  '7z': { at: 0, marks: ['7z\xbc\xaf'] },
  rar: { at: 0, marks: ['Rar!\x1a'] },
  xz: { at: 0, marks: ['\xfd7zXZ'] },
  bzip2: { at: 4, marks: ['1AY&SY'] },
  lz4: { at: 0, marks: ['\x04"M\x18'] },
});

/**
 * Yields what a gzip or zstd stream holds, or the bytes as they are. Refuses archives.
 * @param {Chunks} chunks
 * @param {string} name of the file; the oldest format of tar has no mark
 * @returns {Chunks}
 */
export async function* unpacked(chunks, name) {
  const { head, all } = await peek(decompressed(chunks), 512);
  const text = String.fromCharCode(...head.subarray(0, 512));
  const archive = /\.(tar(\.(gz|zst))?|tgz)$/i.test(name)
    ? 'tar'
    : ARCHIVES.find(([, { at, marks }]) => marks.some((mark) => text.startsWith(mark, at)))?.[0];
  if (archive !== undefined) {
    const orElse = archive === 'zip' ? ', or save a spreadsheet as CSV' : '';
    throw new Error(`it is no text but an archive (${archive}). Unpack it and pass a log${orElse}`);
  }
  yield* all;
}

/**
 * @param {Chunks} chunks
 * @returns {Chunks}
 */
async function* decompressed(chunks) {
  const { head, all } = await peek(chunks);
  const begins = (/** @type {number[]} */ ...bytes) => bytes.every((byte, at) => head[at] === byte);
  if (begins(0x1f, 0x8b)) {
    yield* gunzipped(all);
  } else if (begins(0x28, 0xb5, 0x2f, 0xfd)) {
    yield* unzstd(all);
  } else {
    yield* all;
  }
}

/**
 * Yields the lines of a text, many at a time, without their ends; blank ones are left out.
 * @param {Chunks} chunks
 * @returns {AsyncGenerator<string[]>}
 */
export async function* linesOf(chunks) {
  const { head, all } = await peek(chunks, HEAD_BYTES);
  const encoding = encodingOf(head);
  const beginning = [...new TextDecoder(encoding).decode(head.subarray(0, 4096))];
  if (beginning.filter((one) => one > '\0' && one < '\t').length > beginning.length / 100) {
    throw new Error('it is no text. Save a spreadsheet as CSV, and unpack an archive');
  }
  const decoder = new TextDecoder(encoding);
  const hasText = (/** @type {string} */ line) => line.trim() !== '';
  let rest = '';
  for await (const chunk of all) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split(/[\r\n]+/);
    rest = lines.pop() ?? '';
    if (rest.length > LINE_CHARS_MAX) {
      throw new Error('a line is longer than a million characters; use one request per line');
    }
    yield lines.filter(hasText);
  }
  yield [rest + decoder.decode()].filter(hasText);
}

/**
 * Returns the name of a text's encoding by its first bytes: spreadsheets and PowerShell write
 * UTF-16 or the code page of Windows, too.
 * @param {Uint8Array} head
 */
function encodingOf(head) {
  const [first, second] = head;
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || first === 0) return 'utf-16be';
  const text = new TextDecoder().decode(head.subarray(0, HEAD_BYTES), { stream: true });
  // A few damaged bytes among letters that are right do not make it another encoding.
  const isOther = text.includes('\ufffd') && !/[\u0080-\ufffc]/.test(text);
  return isOther ? 'windows-1252' : 'utf-8';
}

/**
 * Resolves with the first bytes, `least` if there are so many, and all of them to be read.
 * @param {Chunks} chunks
 */
async function peek(chunks, least = 4) {
  const iterator = chunks[Symbol.asyncIterator]();
  let head = new Uint8Array(0);
  while (head.length < least) {
    const { done, value } = await iterator.next();
    if (done) break;
    const joined = new Uint8Array(head.length + value.length);
    joined.set(head);
    joined.set(value, head.length);
    head = joined;
  }
  const all = async function* () {
    yield head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  };
  return { head, all: all() };
}

/**
 * @param {Chunks} chunks
 * @returns {Chunks}
 */
async function* gunzipped(chunks) {
  const { process } = /** @type {{ process?: { getBuiltinModule?(name: string): any } }} */ (
    globalThis
  );
  const zlib = process?.getBuiltinModule?.('node:zlib');
  if (zlib !== undefined) {
    // Node's own reads files that were joined, which the web's refuses.
    const { Readable } = process?.getBuiltinModule?.('node:stream');
    yield* Readable.from(chunks).compose(zlib.createGunzip());
    return;
  }
  const iterator = chunks[Symbol.asyncIterator]();
  const source = new ReadableStream({
    async pull(controller) {
      const { done, value } = await iterator.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
  });
  const reader = source.pipeThrough(new DecompressionStream('gzip')).getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    yield value;
  }
}

/**
 * @param {Chunks} chunks
 * @returns {Chunks}
 */
async function* unzstd(chunks) {
  const { Decompress } = await import('fzstd');
  /** @type {Uint8Array[]} */
  let ready = [];
  const stream = new Decompress((chunk) => void ready.push(chunk));
  for await (const chunk of chunks) {
    stream.push(chunk);
    yield* ready;
    ready = [];
  }
  stream.push(new Uint8Array(0), true);
  yield* ready;
}
