/** Tests of the playground's cluster panel: node failures, recovery, and what the page shows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { letTimePass } from '../lib/wait.mjs';
import { slide, visit, waitForText } from './visit.mjs';

/** For its first half second, a node rejects writes that could be older than data it has lost. */
const COLD_MS = 600;

const button = (page, name) => page.getByRole('button', { name, exact: true });
const newest = (page) => page.locator('.log li').first();

/** Clicks a button, waits until the newest log line matches `pattern`, and returns that line. */
async function act(page, name, pattern) {
  await button(page, name).click();
  await newest(page).filter({ hasText: pattern }).waitFor();
  return newest(page).textContent();
}

/** Starts a cluster of three nodes that each hold every key, with automatic requests off. */
async function openThree(page) {
  await button(page, 'Repeat').click();
  await slide(page, 'nodes', 3);
  await page.waitForFunction(() => {
    const cells = [...document.querySelectorAll('.nodes tbody td:nth-child(2)')];
    return cells.length === 3 && cells.every(({ textContent }) => textContent === 'up');
  });
  await letTimePass(COLD_MS);
}

/** Waits until the table shows the `wanted` value for each node. */
async function waitForHeld(page, wanted) {
  await page.waitForFunction((wanted) => {
    const cells = [...document.querySelectorAll('.nodes tbody td:nth-child(4)')];
    return cells.map(({ textContent }) => textContent).join() === wanted;
  }, wanted.join());
}

/** Clicks Write, and waits until the log shows the outcome of a write of any version. */
async function writeFirst(page) {
  await button(page, 'Write').click();
  await newest(page)
    .filter({ hasText: /^write v\d+: / })
    .waitFor();
}

test('a write is on every node, and what a read finds is shown next to the buttons', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await waitForHeld(page, ['v1', 'v1', 'v1']);
    assert.match(await act(page, 'Read', /^read: /), /^read: v1, \d+ ms$/);
    assert.match(await page.textContent('.outcome'), /^read: v1/);
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 844 });
      for (const [name, result] of [
        ['Read', '.outcome'],
        ['Kill c', '.log'],
      ]) {
        const pressed = await button(page, name).boundingBox();
        const shown = await page.locator(result).boundingBox();
        assert.ok(Math.abs(shown.y - pressed.y) < 250, `${result} at a width of ${width}`);
      }
    }
  });
});

test('calls succeed with one node killed, and fail with ERR_CACHE_QUORUM with two', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await waitForHeld(page, ['v1', 'v1', 'v1']);
    await act(page, 'Kill a', /killed/);
    await waitForText(page, '.holds', /^One node is out of reach: every read or write still/);
    assert.match(await act(page, 'Write', /^write v2/), /: 2 of 3 have it/);
    assert.match(await act(page, 'Read', /^read: /), /^read: v2/);
    await act(page, 'Kill b', /killed/);
    assert.match(
      await act(page, 'Read', /^read: /),
      /ERR_CACHE_QUORUM, 2 of 3 replicas are needed, but a is down \(killed\) and b is down/,
    );
    await waitForText(page, '.failed', /^1$/);
    await waitForHeld(page, ['stopped', 'stopped', 'v2']);
  });
});

test('a node that was cut off is outdated until a hint or read repair updates it', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await waitForHeld(page, ['v1', 'v1', 'v1']);
    await act(page, 'Cut off c', /cut off/);
    await act(page, 'Write', /^write v2: 2 of 3/);
    await waitForHeld(page, ['v2', 'v2', 'v1']);
    await act(page, 'Rejoin c', /connected again/);
    await act(page, 'Read', /^read: v2/);
    await waitForHeld(page, ['v2', 'v2', 'v2']);
    await waitForText(page, '.wrong', /^0$/);
  });
});

test('a paused node does not block writes, and catches up when it is resumed', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await waitForHeld(page, ['v1', 'v1', 'v1']);
    await act(page, 'Pause b', /paused/);
    assert.match(await act(page, 'Write', /^write v2/), /2 of 3 have it/);
    await waitForHeld(page, ['v2', 'v1', 'v2']);
    await act(page, 'Resume b', /resumed/);
    await act(page, 'Read', /^read: v2/);
    await waitForHeld(page, ['v2', 'v2', 'v2']);
  });
});

test('a restarted node is empty, and stores only later writes', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await waitForHeld(page, ['v1', 'v1', 'v1']);
    await act(page, 'Kill a', /killed/);
    await act(page, 'Start a', /back, empty/);
    await waitForHeld(page, ['nothing', 'v1', 'v1']);
    await untilAllUp(page);
    for (let reads = 0; reads < 4; reads++) {
      await page.locator('.log').evaluate((log) => log.replaceChildren());
      await act(page, 'Read', /^read: v1/);
    }
    await waitForHeld(page, ['nothing', 'v1', 'v1']);
    await waitForText(
      page,
      '.why-empty',
      /^Reads do not refill.*lost a newer write.*Write the key/,
    );
    // The restarted node accepts writes after half a second, once the client has reconnected.
    const [a, b] = [0, 1].map((at) => page.locator('.nodes tbody td:nth-child(4)').nth(at));
    for (let version = 2; (await a.textContent()) === 'nothing'; version++) {
      assert.ok(version < 100, 'no write has reached it');
      await act(page, 'Write', new RegExp(`^write v${version}: `));
      await b.getByText(`v${version}`, { exact: true }).waitFor();
    }
    assert.notEqual(await a.textContent(), 'v1');
    await waitForText(page, '.why-empty', /^$/);
  });
});

test('a restarted node that is no replica of the key is not promised a write', async () => {
  await visit('cluster', async (page) => {
    await waitForText(page, '.placed', /belongs to/);
    const replicas = (await page.textContent('.placed')).match(/\b[a-e]\b/g);
    const other = [...'abcde'].find((id) => !replicas.includes(id));
    await button(page, `Kill ${other}`).click();
    await button(page, `Start ${other}`).click();
    await waitForText(page, '.why-empty', new RegExp(`^${other} is not a replica of this key\\.$`));
  });
});

test('a failed write says that it may take effect, and a read that returns it says so', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await waitForHeld(page, ['v1', 'v1', 'v1']);
    for (const id of 'ab') await act(page, `Pause ${id}`, /paused/);
    const written = await act(page, 'Write', /^write v2/);
    assert.match(written, /ERR_CACHE_QUORUM.* ms\. It may still take effect/);
    assert.doesNotMatch(await act(page, 'Read', /^read: ERR_CACHE_QUORUM/), /take effect/);
    for (const id of 'ab') await act(page, `Resume ${id}`, /resumed/);
    await waitForHeld(page, ['v2', 'v2', 'v2']);
    await untilAllUp(page);
    assert.match(await act(page, 'Read', /^read: /), /^read: v2, \d+ ms\. Its write had failed/);
  });
});

test('the page shows an error for quorums that do not overlap', async () => {
  await visit('cluster', async (page) => {
    await slide(page, 'read', 1);
    await waitForText(page, '.holds', /^These quorums are refused: ERR_CACHE_/);
    await slide(page, 'write', 3);
    await page.getByText('at least 3 of the 3 replicas and a read asks 1').waitFor();
  });
});

test('messages are animated unless the user prefers reduced motion', async () => {
  const watch = async (page) => {
    // Writes and reads start automatically.
    await page
      .locator('.log li')
      .filter({ hasText: /^read: v/ })
      .first()
      .waitFor();
    return page.evaluate(async () => {
      let most = 0;
      for (let frame = 0; frame < 90; frame++) {
        most = Math.max(most, document.querySelectorAll('.message').length);
        await new Promise((resolve) => requestAnimationFrame(resolve));
      }
      return most;
    });
  };
  assert.ok((await visit('cluster', watch)) > 0);
  assert.equal(await visit('cluster', watch, { reducedMotion: 'reduce' }), 0);
});

test('the nodes marked as the replicas of a key are the nodes that store it', async () => {
  await visit('cluster', async (page) => {
    await button(page, 'Repeat').click();
    await page.waitForFunction(() => {
      const cells = [...document.querySelectorAll('.nodes tbody td:nth-child(2)')];
      return cells.length === 5 && cells.every(({ textContent }) => textContent === 'up');
    });
    await letTimePass(COLD_MS);
    const placed = new Set();
    for (const key of ['tide', 'moon', 'shore', 'wave', 'foam', 'sand']) {
      await page.getByLabel('Key', { exact: true }).fill(key);
      await waitForText(page, '.placed', new RegExp(`^"${key}" belongs to [a-e], then to`));
      const [first, ...others] = (await page.textContent('.placed')).match(/\b[a-e]\b/g);
      assert.equal(others.length, 2);
      await writeFirst(page);
      // The table queries each node directly. The third replica may get the write a little later.
      await page.waitForFunction(
        (wanted) => {
          const held = [...document.querySelectorAll('.nodes tbody tr')]
            .filter(({ cells }) => /^v\d+$/.test(cells[3].textContent))
            .map(({ cells }) => cells[0].textContent);
          return held.join() === wanted;
        },
        [first, ...others].sort().join(),
      );
      const choices = await page.evaluate(() =>
        [...document.querySelectorAll('.nodes tbody tr')].map(({ cells }) => cells[2].textContent),
      );
      assert.equal(choices['abcde'.indexOf(first)], '1');
      assert.equal(choices.filter((choice) => choice !== '').length, 3);
      const badges = await page.locator('.cluster .replica .badge:visible').allTextContents();
      assert.deepEqual(badges.sort(), ['1', '2', '3']);
      placed.add([first, ...others].join());
    }
    assert.ok(placed.size > 1, 'not all keys are on the same nodes');
  });
});

/** Waits until the client is connected to all nodes. */
const untilAllUp = (page) =>
  page.waitForFunction(() =>
    [...document.querySelectorAll('.nodes tbody td:nth-child(2)')].every(
      ({ textContent }) => textContent === 'up',
    ),
  );

for (const [restarted, cut, named] of [
  [['a', 'b'], [], 'a and b'],
  [['a'], ['b'], 'a'],
]) {
  test(`a miss after ${named} restarted has its reason, and the nodes are marked`, async () => {
    await visit('cluster', async (page) => {
      await openThree(page);
      assert.match(await act(page, 'Read', /^read: /), /nothing.*No write of this key/);
      await writeFirst(page);
      await waitForHeld(page, ['v1', 'v1', 'v1']);
      for (const id of restarted) await act(page, `Kill ${id}`, /killed/);
      for (const id of restarted) await act(page, `Start ${id}`, /back, empty/);
      await waitForText(page, '.restarted', new RegExp(`^Restarted empty.*: ${named}\\.$`));
      assert.deepEqual(await page.locator('.emptied th').allTextContents(), restarted);
      await untilAllUp(page);
      await letTimePass(COLD_MS);
      for (const id of cut) await act(page, `Cut off ${id}`, /cut off/);
      const read = await act(page, 'Read', /^read: /);
      assert.match(read, new RegExp(`^read: nothing, \\d+ ms\\. ${named} restarted empty`));
      assert.match(await page.textContent('.holds'), /restarted empty since the write.*may miss/);
      assert.doesNotMatch(await page.textContent('.holds'), /always/);
    });
  });
}

test('refused quorums leave the running cluster with its key', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await slide(page, 'read', 1);
    await waitForText(page, '.refused', /refused: .* runs on with N = 3, R = 2, W = 2\.$/);
    await act(page, 'Read', /^read: v1/);
    assert.match(await page.textContent('.code pre'), /readQuorum: 2/);
    await slide(page, 'read', 2);
    await waitForText(page, '.refused', /^$/);
    await act(page, 'Write', /^write v2: /);
  });
});

test('an empty key is not written, and another key clears the outcome', async () => {
  await visit('cluster', async (page) => {
    await openThree(page);
    await writeFirst(page);
    await page.getByLabel('Key', { exact: true }).fill('');
    assert.equal(await page.textContent('.outcome'), '');
    await act(page, 'Write', /^write: not sent\. Enter a key\.$/);
    await waitForText(page, '.placed', /^Enter a key\.$/);
  });
});
