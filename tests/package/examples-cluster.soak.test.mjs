/** Runs examples/three-nodes with the packed package in a new project, and checks its output. */
import assert from 'node:assert/strict';
import { cp, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';

import { inRoot, run, unpack, write } from '../lib/projects/project.mjs';

const EXAMPLE = 'examples/three-nodes';

/** Lines that the output must contain in this order. Times and ports may vary. */
const STORY = [
  /== A cluster: three nodes, each a process of its own ==/,
  /set ada to {"visits":1} +true +held by a b c$/,
  /get ada by quorum +{"visits":1} +held by a b c$/,
  /== One is killed: two of three still answer ==/,
  /get ada by quorum +{"visits":1} +held by a b$/,
  /set ada to {"visits":2} +true +held by a b$/,
  /get ada by quorum +{"visits":2} +held by a b$/,
  /nodes +a up, b up, c (?:down|suspect)$/,
  /== It returns, empty/,
  /get ada by quorum +{"visits":2} +held by a b$/,
  /set ada to {"visits":3} +true +held by a b c$/,
  /the next read repairs it ==/,
  /set alan to {"visits":1} +true +held by a b$/,
  /get alan by all +{"visits":1} +held by a b c$/,
  /getStats +repairs: [1-9]/,
  /== Two are killed/,
  /get ada +ERR_CACHE_QUORUM +a read needs 2 nodes, and (?:none|only 1) answered$/,
  /Node c (?:cannot be reached|did not answer in time)/,
];

/** Runs the example in a project outside the repository, with only tidecache and `packages`. */
async function play(packages) {
  const project = await mkdtemp(path.join(tmpdir(), 'three-nodes-'));
  try {
    await unpack(path.join(project, 'node_modules/tidecache'));
    for (const name of packages) {
      const to = path.join(project, 'node_modules', name);
      await cp(inRoot('node_modules', name), to, { recursive: true });
    }
    const files = { 'package.json': '{ "private": true }' };
    for (const name of await readdir(inRoot(EXAMPLE))) {
      files[name] = await readFile(inRoot(EXAMPLE, name), 'utf8');
    }
    await write(project, files);
    return await run(process.execPath, ['main.mjs'], { cwd: project });
  } finally {
    await rm(project, { recursive: true, force: true });
  }
}

/** Asserts that `text` contains the lines of `STORY` in order. */
function checkStory(text) {
  const lines = text.split('\n');
  let from = 0;
  for (const wanted of STORY) {
    const at = lines.findIndex((line, number) => number >= from && wanted.test(line));
    assert.ok(at >= 0, `${wanted} is not among the lines after ${from} of\n${text}`);
    from = at + 1;
  }
}

test('the example survives a killed node, with ws', async () => {
  const text = await play(['ws']);
  assert.match(text, /node a listens +ws:/);
  checkStory(text);
});

test('the example also runs over HTTP, without ws', async () => {
  const text = await play([]);
  assert.match(text, /node a listens +http:/);
  checkStory(text);
});
