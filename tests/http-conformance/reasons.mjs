/** Why Tidecache does not pass some tests of the suite. */

/** The number of required tests that contradict RFC 9111, 5.1. The floors leave them out. */
export const AGAINST_RFC = 9;

/** The causes. A test belongs to the first one whose `tests` has its id; `*` is any text. */
export const CAUSES = [
  {
    tests: ['age-parse-*'],
    why:
      'They want a response with an invalid or repeated `Age` to be stale. RFC 9111, 5.1 says to ' +
      'ignore the header, or to use its first value.',
  },
  {
    tests: ['stale-close-*'],
    why: 'The origin hangs up, and the tests still want a response from it.',
  },
  {
    tests: ['304-etag-update-response-ETag'],
    why: 'It wants an update by a 304 with another strong `ETag`, which RFC 9111, 4.3.4 forbids.',
  },
  {
    tests: ['*-Set-Cookie', 'other-set-cookie'],
    why:
      'Browsers hide the header from workers, and by default a shared cache stores no response ' +
      'that sets a cookie.',
  },
  {
    tests: ['*-Set-Cookie2', '*-Clear-Site-Data'],
    why: 'Browsers hide these headers from workers.',
  },
  {
    tests: ['partial-store-partial-reuse-*'],
    why: 'The origin announces six bytes and sends five.',
  },
  {
    tests: ['partial-store-partial-complete'],
    why: 'It wants parts joined without a strong validator, which RFC 9111, 3.4 does not allow.',
  },
  {
    tests: ['conditional-lm-fresh-no-lm'],
    why:
      'It wants a 304 for an `If-Modified-Since` before the `Date` of the response, against ' +
      'RFC 9110, 13.1.3.',
  },
  {
    tests: ['vary-normalise-lang-select'],
    why: 'It wants the cache to choose a language, which Tidecache leaves to the origin.',
  },
];
