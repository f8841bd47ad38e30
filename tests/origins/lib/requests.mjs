/**
 * The requests of the scenarios, and which answers to them are right.
 *
 * `init(first)` returns the options of `fetch`; `first` is the scenario's first answer. `accepts`
 * has a check for each status that may be right, in addition to those of `ALWAYS`. A check gets the
 * answer and the state: the file's `text`, `first`, and whether the file `isUnchanged` since then.
 */

const PART_LENGTH = 30;
const range = `bytes=0-${PART_LENGTH - 1}`;

const isWhole = (answer, { text }) => answer.text === text;
const isPart = (answer, { text }) => answer.text === text?.slice(0, PART_LENGTH);
const isUnchanged = (_, state) => state.isUnchanged;

/** A server may ignore a range or a condition. */
const ALWAYS = { 200: isWhole, 404: (_, { text }) => text === undefined };

export const REQUESTS = {
  get: {},
  getStale: {
    accepts: { 200: (answer, state) => isWhole(answer, state) || isWhole(answer, state.first) },
  },
  head: {
    init: () => ({ method: 'HEAD' }),
    accepts: {
      200: ({ etag }, state) => state.isUnchanged || etag === null || etag !== state.first.etag,
    },
  },
  range: { init: () => ({ headers: { range } }), accepts: { 206: isPart } },
  ifRange: {
    init: ({ etag, modified }) => ({
      headers: { range, 'if-range': etag ?? modified ?? '"none"' },
    }),
    accepts: { 206: (answer, state) => isPart(answer, state) && state.isUnchanged },
  },
  rangePastEnd: {
    init: () => ({ headers: { range: 'bytes=1000000-' } }),
    accepts: { 416: () => true },
  },
  ifMatchOther: {
    init: () => ({ headers: { 'if-match': '"other"' } }),
    accepts: { 412: () => true },
  },
  ifNoneMatch: {
    init: ({ etag }) => ({ headers: { 'if-none-match': etag ?? '"none"' } }),
    accepts: { 304: isUnchanged },
  },
  ifModifiedSince: {
    init: ({ modified }) => ({
      headers: { 'if-modified-since': modified ?? new Date(0).toUTCString() },
    }),
    accepts: { 304: isUnchanged },
  },
  noCache: { init: () => ({ cache: 'no-cache' }) },
  noStore: { init: () => ({ cache: 'no-store' }) },
  reload: { init: () => ({ cache: 'reload' }) },
  forceCache: { init: () => ({ cache: 'force-cache' }) },
};

/** Whether `answer` is right for the request `name`. */
export function isRight(name, answer, state) {
  const check = REQUESTS[name].accepts?.[answer.status] ?? ALWAYS[answer.status];
  return check?.(answer, state) ?? false;
}

/** Whether a 200's `Content-Length` equals its text's length, or is smaller if it is compressed. */
export function hasRightLength({ status, text, encoding, length }) {
  if (status !== 200 || length === null) return true;
  return encoding === null ? Number(length) === text.length : Number(length) < text.length;
}

/** Resolves with what the caller of `fetch` sees. Pages get this function as source text. */
export async function answerOf(fetch, url, init) {
  try {
    const response = await fetch(url, init);
    const { status, headers } = response;
    return {
      status,
      text: await response.text(),
      etag: headers.get('etag'),
      modified: headers.get('last-modified'),
      encoding: headers.get('content-encoding'),
      length: headers.get('content-length'),
    };
  } catch (error) {
    return { status: `${error}` };
  }
}
