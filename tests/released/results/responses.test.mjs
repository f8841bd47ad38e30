/**
 * Random request sequences get the same responses from the response cache as in a release.
 *
 * Only the release gets a pause to store each response. Without it, 0.3.0 may serve the previous
 * response by chance. The current build must give the same answers without any pause.
 */
import test, { mock } from 'node:test';

import '../../lib/untracked.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { loadReleased, since } from '../../lib/releases/releases.mjs';
import { assertSame, differences, loadTested, RELEASE } from './lib/compare.mjs';
import { responseProgram, runResponses, STORAGES } from './lib/response-programs.mjs';

mock.method(console, 'warn', () => undefined);

/**
 * Up to 0.10.0, a revalidation lacks `Cache-Control: max-age=0`. Returns `actual` without it in the
 * requests that may have gained it: those of `HttpSemantics` with the `ETag` of a stored response,
 * whose caller has set neither `Cache-Control` nor `Pragma`.
 */
function withoutAddedMaxAge({ steps }, expected, actual) {
  const result = { ...actual };
  const storable = new Set();
  for (const { id, path, strategy, init, change } of steps) {
    const name = `origin ${id}`;
    const asked = new Headers(init?.headers);
    const hasDirectives = asked.has('cache-control') || asked.has('pragma');
    if (name in actual && strategy === 'HttpSemantics' && !hasDirectives) {
      result[name] = actual[name].map((request, at) => {
        const etag = / if-none-match,(\S+)/.exec(request)?.[1];
        const earlier = request.replace(' cache-control,max-age=0', '');
        const isAdded = storable.has(`${path} ${etag}`) && earlier === expected[name]?.[at];
        return isAdded ? earlier : request;
      });
    }
    if (change?.fields.etag !== undefined) storable.add(`${path} ${change.fields.etag}`);
  }
  return result;
}

/**
 * Up to 0.11.0, a stored 301 or 404 is revalidated by its `ETag`. Returns the program in which such
 * responses have none. Today's build has to treat them as the release does then.
 */
function withoutTagsAbove299(program) {
  const steps = program.steps.map((step) => {
    if (!(step.change?.status >= 300)) return step;
    return { ...step, change: { ...step.change, fields: withoutTag(step.change.fields) } };
  });
  return { ...program, steps };
}

/** Returns a transcript without the `ETag` of those responses. */
function withoutTagsOfResponses(seen) {
  const isAbove299 = ({ status }) => status >= 300 && status !== 304;
  const entries = Object.entries(seen);
  return Object.fromEntries(
    entries.map(([name, got]) => [name, isAbove299(got) ? withoutTag(got) : got]),
  );
}

const withoutTag = (fields) =>
  Object.fromEntries(Object.entries(fields).filter(([name]) => name !== 'etag'));

async function compare(program) {
  const load = (entry) => loadReleased(RELEASE, entry);
  const expected = await runResponses(load, withoutTagsAbove299(program), { pauses: true });
  const actual = withoutTagsOfResponses(await runResponses(loadTested, program, { pauses: false }));
  const lacksMaxAge = !since('0.11.0').includes(RELEASE);
  return differences(
    expected,
    lacksMaxAge ? withoutAddedMaxAge(program, expected, actual) : actual,
  );
}

for (const storage of Object.keys(STORAGES)) {
  for (const entry of storage === 'directory' ? ['http'] : ['http', 'http-lite']) {
    test(`${entry}, ${storage}: requests without a pause are answered as in ${RELEASE}`, () =>
      forSeeds(longer(entry === 'http' ? 10 : 4, 500), (random) =>
        assertSame(RELEASE, responseProgram(random, entry, storage), compare),
      ));
  }
}
