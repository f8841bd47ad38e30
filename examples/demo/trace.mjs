/**
 * Reads request logs. Every format is converted to `{ title, ids, names }`: `ids` has one number
 * for each request, and `names[id]` is its cache key, a string.
 */
import { createReadStream } from 'node:fs';
import path from 'node:path';

import { readRequests } from '../../www/source/requests/read.mjs';

/** Reads a request log, and prints which field was used as the key. */
export async function readTrace(file, column) {
  const title = path.basename(file);
  const chunks = createReadStream(file, { highWaterMark: 1 << 20 });
  const { ids, names, summary } = await readRequests(chunks, { name: title, key: column });
  console.log(`${title}: ${summary}`);
  return { title, ids, names };
}

/** Numbers the keys in the order in which they first appear. */
export function number(requests) {
  const idOf = new Map();
  const ids = Uint32Array.from(requests, (request) => {
    let id = idOf.get(request);
    if (id === undefined) {
      id = idOf.size;
      idOf.set(request, id);
    }
    return id;
  });
  return { ids, names: Array.from(idOf.keys(), String) };
}
