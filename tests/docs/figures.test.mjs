/** Checks that the figures copied into the README match the docs pages that they come from. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { inRoot } from '../../xtask/docs/tools.mjs';

/** Returns the capture groups of a pattern's match in a file. A line break counts as a space. */
function figuresIn(file, pattern) {
  const found = pattern.exec(readFileSync(inRoot(file), 'utf8').replaceAll(/\s+/g, ' '));
  assert.ok(found, `${file} has nothing like ${pattern}`);
  return found.slice(1);
}

test('the README has the hit ratios of the page on eviction', () => {
  const home = 'docs/caching/eviction.md';
  for (const name of ['`adaptive`', 'Caffeine', '`lru`']) {
    const inReadme = name === '`lru`' ? 'LRU' : name;
    assert.deepEqual(
      figuresIn('README.md', new RegExp(`${inReadme} ([\\d.]+) %`)),
      figuresIn(home, new RegExp(`\\| ${name}[^|]*\\| ([\\d.]+) %`)),
      name,
    );
  }
  const traces = /\[(\d+) request traces\]\S+ at (\d+) cache sizes/;
  assert.deepEqual(figuresIn('README.md', traces), figuresIn(home, traces));
});

test('the README has the score of the page on conformance', () => {
  const home = 'docs/conformance.md';
  assert.deepEqual(
    figuresIn('README.md', /passes (\d+) of the (\d+) required tests/),
    figuresIn(home, /`fetch` in Node for one user \| private \| (\d+)\/(\d+)/),
  );
  const version = /`http-cache-tests` ([\d.]+)/;
  assert.deepEqual(figuresIn('README.md', version), figuresIn(home, version));
});
