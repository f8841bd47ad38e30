/** Tests of the playground's policies panel: runs, their results, file uploads and exports. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';

import { inRoot } from '../lib/projects/project.mjs';
import { until } from '../lib/wait.mjs';
import { assertAccessible, slide, visit, waitForText } from './visit.mjs';

const ended = (page) =>
  page.waitForFunction(() => /^(?:Take|Stay)/.test(document.querySelector('.verdict').textContent));

/** Returns the results table: one object per capacity, with the miss rate by policy label. */
async function numbers(page) {
  return page.evaluate(() => {
    const [heads, ...rows] = [...document.querySelectorAll('policies-panel tr')].map((row) =>
      [...row.cells].map(({ textContent }) => textContent),
    );
    return rows.map((row) =>
      Object.fromEntries(row.map((text, at) => [heads[at], Number(text.replace(/[ %,]/g, ''))])),
    );
  });
}

test('the panel opens with a run, and has the code of the policy that it recommends', async () => {
  await visit('policies', async (page) => {
    await ended(page);
    assert.equal((await numbers(page)).length, 8);
    const verdict = await page.textContent('.verdict');
    const [, label] = /^(?:Take|Stay with) ([\w-]+)\./.exec(verdict);
    const code = await page.textContent('.code pre');
    assert.ok(code.includes(`evictionPolicy: '${label.toLowerCase()}'`), `${verdict}\n${code}`);
    assert.ok(await page.isEnabled('.copy'));
  });
});

test('a loop of ten keys has the misses that can be counted by hand', async () => {
  await visit('policies', async (page) => {
    const lines = ['key', ...Array.from({ length: 1_000 }, (_, at) => `"k${at % 10}",x`)];
    const file = { name: 'loop.csv', mimeType: 'text/csv', buffer: Buffer.from(lines.join('\n')) };
    await page.getByLabel('A file').setInputFiles(file);
    await waitForText(page, '.told', /^loop\.csv: 1,000 requests, 10 keys\.$/);
    await ended(page);
    const rows = await numbers(page);
    assert.deepEqual(
      rows.map(({ capacity }) => capacity),
      [1, 2, 3, 5, 8],
    );
    // In a loop that is longer than the cache, LRU and FIFO always miss.
    assert.ok(rows.every(({ LRU, FIFO }) => LRU === 100 && FIFO === 100));
    // After the first round, Belady's algorithm keeps one key and misses the other nine.
    assert.equal(rows[0].Belady, 90.1);
    for (const row of rows) {
      const least = Math.min(
        ...Object.entries(row)
          .filter(([name]) => name !== 'capacity')
          .map(([, share]) => share),
      );
      assert.equal(row.Belady, least);
    }
  });
});

test('the page shows the detected key column of a log, and another can be selected', async () => {
  await visit('policies', async (page) => {
    const rows = Array.from({ length: 200 }, (_, at) => `<b>u${at % 5}</b>;/p/${at % 20}`);
    const buffer = Buffer.from(['Visits', 'User;URL', ...rows].join('\n'));
    await page.getByLabel('A file').setInputFiles({ name: 'a.csv', mimeType: 'text/csv', buffer });
    await waitForText(page, '.taken', /column 2, URL\. The first keys: "\/p\/0".*2 other lines/);
    await page.getByLabel('Column with the key').selectOption({ label: 'User: <b>u0</b>' });
    await waitForText(page, '.told', /^a\.csv: 200 requests, 5 keys\.$/);
  });
});

test('a trace that is dragged over the panel and dropped there runs', async () => {
  const folder = await mkdtemp(inRoot('target/www-trace-'));
  const file = path.join(folder, 'dropped.csv');
  const lines = Array.from({ length: 500 }, (_, at) => `k${at % 20}`);
  await writeFile(file, ['key', ...lines].join('\n'));
  try {
    await visit('policies', async (page) => {
      const panel = page.locator('policies-panel');
      const { x, y, width } = await panel.boundingBox();
      // Use CDP to simulate a native drag of a file from outside the browser.
      const session = await page.context().newCDPSession(page);
      const data = { items: [], files: [file], dragOperationsMask: 1 };
      const drag = (type, at, down = 80) =>
        session.send('Input.dispatchDragEvent', { type, data, x: x + at, y: y + down });
      // The page receives the drag events asynchronously.
      const waitForTaking = (isTaking) =>
        page.waitForFunction(
          (isTaking) => (document.querySelector('.taking') !== null) === isTaking,
          isTaking,
        );
      await drag('dragEnter', width / 2);
      await drag('dragOver', width / 2);
      await waitForTaking(true);
      // Drag out of the panel onto the page header, and back in.
      await drag('dragOver', width / 2, 20 - y);
      await waitForTaking(false);
      await waitForText(page, '.told', /^zipf: /);
      await drag('dragOver', width - 20);
      await drag('drop', width - 20);
      await waitForText(page, '.told', /^dropped\.csv: 500 requests, 20 keys\.$/);
      await ended(page);
      await waitForTaking(false);
      const rows = await numbers(page);
      assert.ok(rows.length > 0 && rows.every(({ Belady, LRU }) => Belady <= LRU));
    });
  } finally {
    await rm(folder, { recursive: true });
  }
});

test('a .u32 trace gives the same results as the same ids in a text file', async () => {
  await visit('policies', async (page) => {
    const ids = Uint32Array.from({ length: 2_000 }, (_, at) => (at * at) % 97);
    const files = [
      { name: 'a.u32', mimeType: 'application/octet-stream', buffer: Buffer.from(ids.buffer) },
      { name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from([...ids].join('\n')) },
    ];
    const found = [];
    for (const file of files) {
      await page.getByLabel('A file').setInputFiles(file);
      await page.waitForFunction(
        (name) => document.querySelector('.told').textContent.startsWith(name),
        file.name,
      );
      await ended(page);
      found.push(await numbers(page));
    }
    // Two policies are randomized, so compare only deterministic ones.
    const exact = (rows) =>
      rows.map(({ capacity, Belady, LRU, FIFO, SIEVE }) => [capacity, Belady, LRU, FIFO, SIEVE]);
    assert.deepEqual(exact(found[0]), exact(found[1]));
  });
});

test('a workload runs, and its results can be downloaded', async () => {
  await visit('policies', async (page) => {
    await slide(page, 'keys', 20);
    await slide(page, 'requests', 0);
    await page.getByRole('button', { name: 'Run' }).click();
    await ended(page);
    assert.equal((await numbers(page)).length, 8);
    const save = async (name) => {
      const [download] = await Promise.all([
        page.waitForEvent('download'),
        page.getByRole('button', { name }).click(),
      ]);
      return readFile(await download.path(), 'utf8');
    };
    assert.match(await save('Save as CSV'), /^size,opt,adaptive,w-tinylfu,.*\n\d+,0\.\d/);
    assert.match(await save('Save as SVG'), /^<svg xmlns="http:\/\/www\.w3\.org\/2000\/svg"/);
    await page.getByRole('button', { name: 'Copy the address' }).click();
    await page.waitForFunction(() => location.hash.includes('?kind=zipf&keys=20'));
    await page.reload();
    await page.locator('policies-panel').waitFor();
    assert.equal(await page.locator('[name=keys]').inputValue(), '20');
    // Navigate to the same panel with another query, as a bookmark would.
    await page.evaluate(() => {
      location.hash = '#/policies?kind=loop&keys=30';
    });
    await page.waitForFunction(() => document.querySelector('[name=keys]').value === '30');
    assert.equal(await page.locator('[name=kind]').inputValue(), 'loop');
  });
});

test('a run can be cancelled, says so, and names no best policy', async () => {
  await visit('policies', async (page) => {
    await slide(page, 'requests', 100);
    await page.getByRole('button', { name: 'Run' }).click();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await waitForText(page, '.told', /^Cancelled\.$/);
    await until('its worker has ended', () => page.workers().length === 0);
    await waitForText(page, '.verdict', /^The run has not finished/);
    assert.doesNotMatch(await page.textContent('.code pre'), /evictionPolicy/);
    assert.ok(await page.isDisabled('.copy'));
  });
});

/** Chooses a file with these lines. */
function load(page, name, ...lines) {
  const file = { name, mimeType: 'text/csv', buffer: Buffer.from(lines.join('\n')) };
  return page.getByLabel('A file').setInputFiles(file);
}

/** Asserts that no result is shown, and that none can be saved, linked or copied. */
async function assertCleared(page) {
  const left = '.curves svg, policies-panel tbody tr, .exports :enabled, .copy:enabled';
  assert.equal(await page.locator(left).count(), 0);
  assert.doesNotMatch(await page.textContent('.code pre'), /evictionPolicy/);
  assert.doesNotMatch(await page.textContent('.told'), /\d requests/);
}

test('a refused file or a changed workload clears the result', async () => {
  await visit('policies', async (page) => {
    for (const [change, says] of [
      [() => load(page, 'empty.csv'), /^empty\.csv is not read/],
      [() => load(page, 'one.csv', 'a', 'a'), /^one\.csv: fewer than two keys/],
      [() => page.getByLabel('Kind').selectOption('loop'), /Press Run/],
      [() => slide(page, 'keys', 10), /Press Run/],
    ]) {
      await load(page, 'good.csv', 'a', 'b', 'a');
      await waitForText(page, '.told', /^good\.csv/);
      await ended(page);
      await change();
      await waitForText(page, '.verdict', says);
      await assertCleared(page);
    }
    assert.equal(await page.getByLabel('A file').inputValue(), '');
    await assertAccessible(page);
    await page.getByRole('button', { name: 'Run' }).click();
    await waitForText(page, '.told', /^loop: /);
    await ended(page);
    await page.getByRole('button', { name: 'Copy the address' }).click();
    await page.waitForFunction(() => location.hash.includes('?kind=loop'));
    await slide(page, 'keys', 20);
    await assertCleared(page);
    assert.equal(new URL(page.url()).hash, '#/policies');
  });
});

test('Run repeats a log until the file is removed', async () => {
  await visit('policies', async (page) => {
    await load(page, 'mine.csv', 'a', 'b', 'a');
    await waitForText(page, '.told', /^mine\.csv/);
    await page.getByRole('button', { name: 'Run' }).click();
    await ended(page);
    assert.equal(await page.textContent('.told'), 'mine.csv: 3 requests, 2 keys.');
    await page.getByRole('button', { name: 'Remove the file' }).click();
    await waitForText(page, '.told', /^zipf: /);
    assert.equal(await page.textContent('.taken'), '');
  });
});

test('the column of what was requested is taken, and a guess is named by the chart', async () => {
  await visit('policies', async (page) => {
    const users = ['ann', 'ann', 'bob', 'bob', 'ann', 'ann'];
    const rows = [...'abacab'].map((key, at) => `10:0${at},/${key},${users[at]}`);
    const queries = [...'abacab'].map((key, at) => `${at + 1},10:0${at},${key}`);
    const logs = [
      ...['Route', 'File Path', 'Location', 'Search query'].map((name) => [
        name,
        [`Time,${name},User`, ...rows],
      ]),
      ['Query', ['ID,Time,Query', ...queries]],
    ];
    for (const [name, lines] of logs) {
      await load(page, `${name}.csv`, ...lines);
      await waitForText(page, '.told', new RegExp(`^${name}.csv: 6 requests, 3 keys`));
      await ended(page);
      assert.match(await page.textContent('.taken'), new RegExp(`column \\d, ${name}\\.`));
      assert.equal((await numbers(page)).find(({ capacity }) => capacity === 2).LRU, 66.7);
      if (name !== 'Query') await waitForText(page, '.doubts', /^The column is a guess/);
    }
    await load(page, 'none.csv', 'Time,Took', '10:00,0.5', '10:01,0.7');
    await waitForText(page, '.verdict', /Choose the column with the key\.$/);
  });
});

test('the hosts of a log are kept apart, and its header and column can be chosen', async () => {
  await visit('policies', async (page) => {
    const rows = ['a', 'b', 'a', 'b'].map((host, at) => `10:0${at},${host}.example,/${at >> 1}`);
    await load(page, 'hosts.csv', 'Time,Host,Path', ...rows, rows[0]);
    await waitForText(page, '.told', /5 requests, 4 keys/);
    await page.getByLabel('Column with the key').selectOption({ label: 'Path: /0' });
    await waitForText(page, '.told', /5 requests, 2 keys/);
    await load(page, 'products.csv', 'Product', ...'ABACAB');
    await waitForText(page, '.told', /6 requests, 3 keys/);
    await waitForText(page, '.doubts', /^The header is a guess: "Product"/);
    await page.getByLabel('First row').selectOption('A request');
    await waitForText(page, '.told', /7 requests, 4 keys/);
    assert.equal(await page.textContent('.doubts'), '');
  });
});

test('a search term, a write and a site are not miscounted, and each can be chosen', async () => {
  await visit('policies', async (page) => {
    const column = page.getByLabel('Column with the key');
    const searches = ['/s,red', '/s,blue', '/a,', '/s,red'].map((row, at) => `10:0${at},${row}`);
    await load(page, 'search.csv', 'Time,Page,Search query', ...searches);
    await waitForText(page, '.told', /4 requests, 2 keys/);
    await waitForText(page, '.doubts', /"Search query" is no part of the key/);
    await column.selectOption('Page + Search query');
    await waitForText(page, '.told', /4 requests, 3 keys/);

    const rows = Array.from(
      { length: 100 },
      (_, at) => `${at},${at % 5 ? 'GET' : 'SET'},k${at % 7}`,
    );
    await load(page, 'ops.csv', 'time,op,key', ...rows);
    await waitForText(page, '.told', /80 requests, 7 keys/);
    await page.getByLabel('GET', { exact: true }).uncheck();
    await waitForText(page, '.verdict', /has no GET/);
    await page.getByLabel('SET', { exact: true }).press('Space');
    await waitForText(page, '.told', /20 requests, 7 keys/);
    assert.equal(await page.evaluate(() => document.activeElement.value), 'SET');
    await assertAccessible(page);

    const lines = ['a/x', 'b/x', 'a/y', 'a/x'].map(
      ([host, ...path]) =>
        `::1 - - [22/Nov/2026:09:00:00 +0000] "GET ${path.join('')} HTTP/1.1" 200 7 "-" ` +
        `"curl/8.5.0" "${host}.example"`,
    );
    await load(page, 'access.log', ...lines);
    await waitForText(page, '.told', /4 requests, 3 keys/);
    await waitForText(page, '.doubts', /^The paths are kept apart by field 10/);
    assert.ok(await page.isHidden('.reads'));
    await column.selectOption('The address alone');
    await waitForText(page, '.told', /4 requests, 2 keys/);
  });
});

test('an edited file is read when it is picked again, and Run asks for that', async (t) => {
  const folder = await mkdtemp(inRoot('target/www-trace-'));
  t.after(() => rm(folder, { recursive: true }));
  const file = path.join(folder, 'mine.csv');
  let edits = 0;
  const save = async (...rows) => {
    await writeFile(file, ['url,user', ...rows].join('\n'));
    // A browser sees a change by the time of the file.
    await utimes(file, ++edits * 1e6, edits * 1e6);
  };
  await visit('policies', async (page) => {
    // Playwright's own method fires `change` even where the browser would not.
    const session = await page.context().newCDPSession(page);
    const expression = 'document.querySelector("#file")';
    const { objectId } = (await session.send('Runtime.evaluate', { expression })).result;
    const pick = () => session.send('DOM.setFileInputFiles', { objectId, files: [file] });
    await save('/a,ann', '/b,bob', '/a,ann');
    await pick();
    await waitForText(page, '.told', /^mine\.csv: 3 requests, 2 keys/);
    await save('/a,ann', '/b,bob', '/c,ann', '/a,bob');
    await pick();
    await waitForText(page, '.told', /^mine\.csv: 4 requests, 3 keys/);
    await save('/a,ann', '/b,bob', '/c,ann', '/d,bob', '/a,bob');
    await page.getByRole('button', { name: 'Run' }).click();
    await waitForText(
      page,
      '.verdict',
      /^mine\.csv is not read: it has changed.*Choose it again\.$/,
    );
    await assertCleared(page);
    await page.getByLabel('Column with the key').selectOption('user: ann');
    await waitForText(page, '.verdict', /it has changed/);
    await pick();
    await waitForText(page, '.told', /^mine\.csv: 5 requests, 2 keys/);
  });
});
