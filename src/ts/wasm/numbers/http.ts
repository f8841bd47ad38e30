// Written by `cargo xtask numbers`.
// Change src/wasm/http.rs,
// src/http/plan.rs,
// src/http/validation.rs,
// src/http/reason.rs.

/** Adds the names of targeted fields (RFC 9213). Text: the names, one a line. */
export const TARGETS = 0;
/** Returns the text of the reason for the last `MAY_STORE` or `PLAN`. */
export const REASON = 1;
/**
 * Returns the reason why a response may be stored or not. Texts: method, URL, request header
 * block, response header block. Numbers: status, now.
 */
export const MAY_STORE = 2;
/**
 * Returns 1 and the variant key of a request, or 0 if no stored response can match. Texts: the
 * value of Vary, request header block.
 */
export const VARIANT_KEY = 3;
/** Returns the header fields that may be stored. Text: response header block. */
export const TO_STORE = 4;
/**
 * Returns 1 and the URLs that a response invalidates, one a line, or 0. Texts: method, response
 * header block. Number: status.
 */
export const INVALIDATES = 5;
/**
 * Keeps a stored response at an index, which the operations below use. Texts: method, request
 * header block, response header block. Numbers: index, status, when it was requested and received.
 */
export const KEEP = 6;
/**
 * Decides how to use the response at an index. Texts: method, request header block. Numbers:
 * index, now. Returns the bits below. The board has the age, the lifetime and the header lines for
 * revalidation.
 */
export const PLAN = 7;
/** Writes the age of the response at an index to the board. Numbers: index, now. */
export const AGE = 8;
/**
 * Returns the header block at an index after an update. Text: header block of the update. Number:
 * index.
 */
export const FRESHEN = 9;
/**
 * Returns 1 if a 304 applies to the response at an index. Text: header block of the 304. Number:
 * index.
 */
export const SELECTS = 10;
/**
 * Compares the response to a HEAD with the response at an index; returns a `HeadVerdict`. Text:
 * header block of the response to the HEAD. Numbers: index, status.
 */
export const HEAD = 11;
/**
 * Returns 1 if the request's conditions allow to answer 304 for the response at an index. Texts:
 * method, request header block. Number: index.
 */
export const VALIDATES = 12;
/**
 * Returns which part of the body at an index a request selects: `WHOLE`, `PART` or
 * `UNSATISFIABLE`. Texts: method, request header block. Numbers: index, length of the body.
 */
export const RANGE = 13;
/** The bits of a plan that hold its verdict. */
export const VERDICT_MASK = 7;
/** The response may be served in place of an error. */
export const ON_ERROR = 8;
/** The response may be served without a connection. */
export const DISCONNECTED = 16;
/** The first bit of a plan's reason. */
export const REASON_SHIFT = 5;
export const WHOLE = 0;
/** The start and the end are on the board. */
export const PART = 1;
export const UNSATISFIABLE = 2;

/** The first number: an age, or the start of a part. */
export const FIRST = 0;
/** The second number: a lifetime, or the end of a part. */
export const SECOND = 1;
/** The address of the text. */
export const TEXT = 4;
/** The length of the text in bytes. */
export const LENGTH = 5;

export const VERDICTS = [
  'fresh',
  'stale-while-revalidate',
  'stale-if-error',
  'revalidate',
  'miss',
  'only-if-cached',
] as const;

export const HEAD_VERDICTS = ['none', 'update', 'invalidate'] as const;

export const STORABLE = 17;
export const PRIVATE = 23;
export const AUTHORIZATION = 24;
export const SET_COOKIE = 28;
export const CREDENTIALS = 29;
