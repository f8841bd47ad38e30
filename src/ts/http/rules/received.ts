/**
 * How the cache of an app sees a request field that middleware has changed or deleted: as its
 * current value, if any, then {@link RECEIVED}, and then the value that the client has sent.
 */

import { copyRequest } from './copy-request.js';
import { headPairs, headText } from './fields.js';

/** It has only separators, so it adds no cookie. `responseCache` skips requests that contain it. */
export const RECEIVED = ',;,';

/** Returns a request with the fields that the app has left, for code that trusts them. */
export function withoutReceived(request: Request): Request {
  const fields = headPairs(headText(request.headers));
  const changed = fields.filter(([, value]) => value.includes(RECEIVED));
  if (changed.length === 0) {
    return request;
  }
  const headers = new Headers(request.headers);
  for (const [name, value] of changed) {
    // `Headers` has joined the two values.
    const current = value.split(RECEIVED, 1)[0]!.replace(/[,;] $/, '');
    if (current === '') {
      headers.delete(name);
    } else {
      headers.set(name, current);
    }
  }
  return copyRequest(request, { headers });
}
