/** Why a test of the suite is not passed, by its id. */
const HUNG_UP =
  'the origin hangs up, and the test wants an answer of the origin all the same; an error, which is ' +
  'right, fails it. Nobody passes it';
const SHARED_ONLY =
  'the origin hangs up, and the test wants its answer all the same; besides, the directive is for ' +
  'shared caches only, so a private one serves what it has';
const SHORT_PART =
  'the origin announces six bytes (`Content-Range: bytes 4-9/10`) and sends five; we do not make up ' +
  'the sixth';
const HIDDEN = 'the browser hides the field from scripts, workers included, so none can store it';

const KEPT =
  'a shared cache by default stores no response that sets a cookie: the next user would get it';

const INVALID_AGE =
  'wants a response with an invalid `Age` to be stale; RFC 9111, 5.1 says to ignore the field';
const LISTED_AGE =
  'wants a response with several `Age` values to be stale; RFC 9111, 5.1 says to use the first';

/** The required tests of npm's edition that contradict RFC 9111, 5.1. The floors leave them out. */
export const AGE_TESTS = {
  'age-parse-nonnumeric': INVALID_AGE,
  'age-parse-negative': INVALID_AGE,
  'age-parse-float': INVALID_AGE,
  'age-parse-parameter': INVALID_AGE,
  'age-parse-numeric-parameter': INVALID_AGE,
  'age-parse-prefix-twoline': LISTED_AGE,
  'age-parse-dup-0': LISTED_AGE,
  'age-parse-dup-0-twoline': LISTED_AGE,
  'age-parse-dup-old': LISTED_AGE,
};

/** The reasons. */
export const REASONS = {
  'stale-close-must-revalidate': HUNG_UP,
  'stale-close-proxy-revalidate': SHARED_ONLY,
  'stale-close-no-cache': HUNG_UP,
  'stale-close-s-maxage=2': SHARED_ONLY,
  ...AGE_TESTS,
  'partial-store-partial-reuse-partial-absent': SHORT_PART,
  'partial-store-partial-reuse-partial-suffix': SHORT_PART,
  'conditional-lm-fresh-no-lm':
    'wants a 304 for an `If-Modified-Since` that is older than the response’s `Date`, which RFC 9110, ' +
    '13.1.3 answers with the response',
  'partial-store-partial-complete':
    'wants the missing part asked for and joined to what is stored, without a validator: RFC 9111, ' +
    '3.4 joins parts only under the same strong one',
  'vary-normalise-lang-select':
    'wants a German response for whoever likes German best, whatever else `Accept-Language` says; ' +
    'only the origin knows by what it chooses',
  '304-etag-update-response-ETag':
    'wants a stored response freshened by a 304 with another strong `ETag`, which RFC 9111, 4.3.4 ' +
    'forbids; we ask again',
  'other-set-cookie': KEPT,
  'headers-store-Set-Cookie': `${HIDDEN}; ${KEPT}`,
  'headers-store-Set-Cookie2': HIDDEN,
  'headers-store-Clear-Site-Data': HIDDEN,
  '304-etag-update-response-Set-Cookie': `${HIDDEN}; ${KEPT}`,
  '304-etag-update-response-Set-Cookie2': HIDDEN,
  '304-etag-update-response-Clear-Site-Data': HIDDEN,
};
