/**
 * A body that is being stored. Its first bytes stay in memory, so that a short one can be written
 * again after space was freed. The rest is streamed once.
 */

/** How many bytes stay in memory. */
const HELD_BYTES_MAX = 8 << 20;

/** The body is longer than the limit. */
export class TooLong extends Error {}

/** Throws if a body is shorter than its `Content-Length`; NaN: unknown. */
function checkEnd(bytes: number, length: number): void {
  if (bytes < length) {
    throw new Error('the body ended early');
  }
}

/** A body of which the beginning or all is in memory. */
export class BufferedBody {
  /** The chunks that are in memory. */
  readonly beginning: readonly Uint8Array[];
  readonly #rest: ReadableStreamDefaultReader<Uint8Array> | undefined;
  readonly #length: number;
  readonly #limit: number;
  /** Number of bytes that were read. */
  bytes: number;
  /** The browser's own response with this body, which Cache Storage keeps in its place. */
  original: Response | undefined;

  private constructor(
    chunks: readonly Uint8Array[],
    bytes: number,
    rest: ReadableStreamDefaultReader<Uint8Array> | undefined,
    length: number,
    limit: number,
  ) {
    this.beginning = chunks;
    this.#rest = rest;
    this.#length = length;
    this.#limit = limit;
    this.bytes = bytes;
  }

  /**
   * Reads the beginning of `body`, whose length should be at least `length`.
   * @throws {TooLong} it has more than `limit` bytes; the body is cancelled.
   */
  static async from(
    body: ReadableStream<Uint8Array> | null | undefined,
    length: number,
    limit: number,
  ): Promise<BufferedBody> {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    const reader = body?.getReader();
    while (reader !== undefined && bytes <= HELD_BYTES_MAX) {
      const { done, value } = await reader.read();
      if (done) {
        checkEnd(bytes, length);
        return new BufferedBody(chunks, bytes, undefined, length, limit);
      }
      chunks.push(value);
      bytes += value.byteLength;
      if (bytes > limit) {
        await reader.cancel();
        throw new TooLong();
      }
    }
    return new BufferedBody(chunks, bytes, reader, length, limit);
  }

  /** Whether all of it is in memory, so that it can be written again. */
  get isWhole(): boolean {
    return this.#rest === undefined;
  }

  /** Yields the chunks. Those after the first {@link HELD_BYTES_MAX} bytes come only once. */
  async *chunks(): AsyncGenerator<Uint8Array, void> {
    yield* this.beginning;
    const rest = this.#rest;
    while (rest !== undefined) {
      const { done, value } = await rest.read();
      if (done) {
        checkEnd(this.bytes, this.#length);
        return;
      }
      this.bytes += value.byteLength;
      if (this.bytes > this.#limit) {
        await rest.cancel();
        throw new TooLong();
      }
      yield value;
    }
  }

  /** Returns the body for a `Response`. */
  body(): Blob | ReadableStream<Uint8Array> {
    if (this.isWhole) {
      return new Blob(this.beginning as Uint8Array<ArrayBuffer>[]);
    }
    const chunks = this.chunks();
    return new ReadableStream<Uint8Array>({
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done === true) {
          controller.close();
        } else {
          controller.enqueue(value);
        }
      },
      async cancel() {
        await chunks.return();
      },
    });
  }
}
