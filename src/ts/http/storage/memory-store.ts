/** Stores responses in memory. */

import type { BufferedBody } from './buffered-body.js';
import type { StoredRecord } from './record.js';
import type { BodyPart, ResponseStore } from './response-store.js';

/** Stores bodies as bytes. */
export class MemoryStore implements ResponseStore {
  readonly #bodies = new Map<string, Uint8Array>();

  async open(): Promise<readonly StoredRecord[]> {
    return [];
  }

  async writeBody(record: StoredRecord, body: BufferedBody | Response): Promise<number> {
    const chunks: Uint8Array[] = [];
    if (body instanceof Response) {
      // Scripts cannot read the body of an opaque response.
      throw new TypeError('memory keeps no opaque responses');
    }
    for await (const chunk of body.chunks()) {
      chunks.push(chunk);
    }
    const whole = new Uint8Array(body.bytes);
    let at = 0;
    for (const chunk of chunks) {
      whole.set(chunk, at);
      at += chunk.byteLength;
    }
    this.#bodies.set(record.id, whole);
    return whole.byteLength;
  }

  async writeRecords(records: readonly StoredRecord[]): Promise<readonly StoredRecord[]> {
    // The bucket has the records.
    return records;
  }

  async read({ id }: StoredRecord, part?: BodyPart): Promise<Uint8Array | undefined> {
    const body = this.#bodies.get(id);
    // Not copied, because the `Response` copies it.
    return part === undefined ? body : body?.subarray(part.start, part.end + 1);
  }

  async remove(ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      this.#bodies.delete(id);
    }
  }
}
