/** Tests of the playground's "Explain a response" panel, whose verdicts come from a real cache. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { test } from 'node:test';
import { promisify } from 'node:util';

import { assertAccessible, slide, visit, waitForText } from './visit.mjs';

const says = (page, pattern) => page.locator('.verdict').filter({ hasText: pattern }).waitFor();

test('a response is fresh, then served stale, then revalidated, as time passes', async () => {
  await visit('response', async (page) => {
    await slide(page, 'later', 10);
    await says(page, /^Served from the cache, fresh/);
    await waitForText(page, '.status', /^200\nCache-Status: tidecache;hit;ttl=59\d/);
    // 725 seconds is past `max-age` (ten minutes), but within `stale-while-revalidate` (five more).
    await page.locator('[name=later]').evaluate((field) => {
      field.step = 'any';
      field.value = String((100 * Math.log(725)) / Math.log(31_536_000));
      field.dispatchEvent(new Event('input', { bubbles: true }));
    });
    await says(page, /^Served from the cache, stale/);
    await waitForText(page, '.asked', /if-none-match: "tide-7"/);
    await slide(page, 'later', 60);
    await says(page, /asked whether it has changed. It has not/);
    await waitForText(page, '.asked', /if-none-match: "tide-7"/);
    const rows = await page.locator('response-panel tbody tr').allTextContents();
    assert.deepEqual(rows.slice(0, 3), [
      'fresh0 seconds10 minutes',
      'stale-while-revalidate10 minutes15 minutes',
      'stale-if-error10 minutes1 day',
    ]);
  });
});

test('a stale response is served for a server that is down, within its window only', async () => {
  await visit('response', async (page) => {
    await slide(page, 'later', 60);
    await page.getByLabel('The server is down by then').check();
    await says(page, /^Served from the cache, stale/);
    await page.getByLabel('Response', { exact: true }).fill('200 OK\nCache-Control: no-store');
    await says(page, /the request fails/);
    await waitForText(page, '.status', /^no answer$/);
  });
});

test('the page says why a response is not stored, with the RFC section', async () => {
  await visit('response', async (page) => {
    await page.getByLabel('Example').selectOption('Must not be stored');
    await says(page, /^Sent to the server/);
    await waitForText(page, '.reasons', /refused: .*no-store.*\d\.\d/);
  });
});

test('the error for an invalid header line quotes that line', async () => {
  await visit('response', async (page) => {
    await page.getByLabel('Response', { exact: true }).fill('200 OK\nwhat is this');
    await page.getByText('a header line is "Name: value", not "what is this"').waitFor();
  });
});

test('the timeline labels the end of each window, and keeps short windows visible', async () => {
  await visit('response', async (page) => {
    await page.locator('.time-line').waitFor();
    const marks = await page.locator('.time-line text').allTextContents();
    assert.deepEqual(marks, ['0', '10 minutes', '15 minutes', '1 day']);
    const width = await page.evaluate(() => document.querySelector('rect.fresh').getBBox().width);
    assert.ok(width > 100, `${width} pixels`);
  });
});

const FRESH = /^Served from the cache, fresh/;
const SENT = /^Sent to the server/;
const DAY = 'Cache-Control: max-age=86400';

/** Fills in the whole form, and resolves with what the panel shows for it. */
async function paste(page, response, { request = 'GET /a', ...boxes } = {}) {
  for (const name of ['shared', 'server', 'down']) {
    const box = page.locator(`[name=${name}]`);
    if (await box.isEnabled()) await box.setChecked(boxes[name] === true);
  }
  await page.locator('[name=request]').fill(request);
  await page.locator('[name=response]').fill(response);
  return shownBy(page);
}

/** Resolves with what the panel shows for its present input. */
async function shownBy(page) {
  await page.locator('.result[aria-busy=false]').first().waitFor();
  const [verdict, reasons, notes, warnings] = await Promise.all(
    ['.verdict', '.reasons', '.assumed', '.doubts'].map((part) => page.textContent(part)),
  );
  const rows = await page.locator('response-panel tbody th').allTextContents();
  return { verdict, reasons, notes, warnings, rows };
}

/** Starts `server` for a test. The function that it returns runs curl, and gives both outputs. */
async function curlFor(t, server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return async (path, ...options) => {
    const url = `http://127.0.0.1:${server.address().port}${path}`;
    const all = ['-q', '--noproxy', '*', '--stderr', '-', ...options, url];
    return (await promisify(execFile)('curl', all)).stdout;
  };
}

test("a body's length, its text and another cache's status do not change the verdict", async () => {
  await visit('response', async (page) => {
    for (const more of [
      'Content-Length: 57',
      'Content-Length: 0',
      'Content-Length: 9000000',
      '\nage: 99999',
      'Cache-Status: ExampleCDN;fwd=uri-miss',
      'Cache-Status: tidecache;fwd=stale',
      'Content-Disposition: attachment; filename="отчёт.pdf"',
    ]) {
      const { verdict, rows } = await paste(page, `HTTP/1.1 200 OK\n${DAY}\n${more}`);
      assert.match(verdict, FRESH, more);
      assert.equal(rows.at(-1), 'now: fresh');
    }
  });
});

test('what real curl prints is read in both fields, and its last response counts', async (t) => {
  const server = createServer((request, response) => {
    if (request.url === '/old') {
      response.writeHead(302, { location: '/a', 'cache-control': 'no-store' }).end('moved');
      return;
    }
    if (request.url === '/hints') response.writeEarlyHints({ link: '</a.css>; rel=preload' });
    response.setHeader('cache-control', 'max-age=86400');
    response.setHeader(
      'content-disposition',
      Buffer.from('filename="отчёт.pdf"').toString('latin1'),
    );
    response.end(Buffer.from('age: 99999\n< age: 99999\n\ncache-control: no-store\n'));
  });
  const curl = await curlFor(t, server);
  await visit('response', async (page) => {
    const verbose = await curl('/a', '-sv');
    for (const output of [
      await curl('/a', '-si'),
      await curl('/a', '-i'),
      await curl('/a', '-sI'),
      await curl('/a', '-v'),
      await curl('/a', '-siv'),
      verbose.slice(verbose.indexOf('< HTTP')),
      await curl('/old', '-siL'),
      await curl('/old', '-vL'),
      await curl('/hints', '-si'),
      await curl('/a', '-si', '-H', 'Expect: 100-continue', '-d', 'a'),
    ]) {
      const { verdict, notes } = await paste(page, output);
      assert.match(verdict, FRESH, `${verdict}\n${output}`);
      assert.doesNotMatch(notes, /assumed/, output);
    }
    assert.match((await paste(page, verbose, { request: verbose })).verdict, FRESH);
    const reload = await curl('/a', '-sv', '-H', 'Cache-Control: no-cache');
    const { verdict, reasons } = await paste(page, reload, { request: reload });
    assert.match(verdict, SENT);
    assert.match(reasons, /because of the request: Cache-Control: no-cache/);
  });
});

test('what curl -v prints wins over the example, in either field', async (t) => {
  const answer = (request, response) => {
    const headers = request.url === '/old' ? { location: '/a' } : {};
    response.writeHead(request.url === '/old' ? 307 : 200, {
      ...headers,
      'cache-control': 'max-age=86400',
    });
    request.resume().on('end', () => response.end('ok'));
  };
  const curl = await curlFor(t, createServer(answer));
  const curl2 = await curlFor(t, createHttp2Server(answer));
  const token = ['-H', 'Authorization: Bearer a'];
  const http2 = '--http2-prior-knowledge';
  const post = await curl('/a', '-v', '-d', 'a');
  await visit('response', async (page) => {
    await page.locator('[name=shared]').check();
    for (const [field, output, verdict, reason] of [
      ['response', post, SENT, /a POST always goes/],
      ['request', post, SENT, /a POST always goes/],
      ['response', await curl('/old', '-vL', '-d', 'a'), SENT, /a POST always goes/],
      ['response', await curl2('/a', '-v', http2, ...token), SENT, /has Authorization/],
      ['request', await curl2('/a', '-v', http2), FRESH, /fresh/],
      ['response', `$ curl -i -u a:b a.example\n${await curl('/a', '-i')}`, SENT, /Authorization/],
    ]) {
      await page.getByLabel('Example').selectOption('Immutable file');
      await page.locator(`[name=${field}]`).fill(output);
      const shown = await shownBy(page);
      assert.match(shown.verdict, verdict, output);
      assert.match(shown.reasons, reason, output);
      assert.equal(shown.warnings, '', output);
      assert.equal(await page.inputValue(`textarea:not([name=${field}])`), '');
    }
    // What the visitor has typed stays, and the verdict has a warning.
    const { warnings } = await paste(page, post, { request: 'GET /mine' });
    assert.match(warnings, /^The response comes with another request: POST \/a\./);
  });
});

test("empty lines between headers and Safari's notice are read", async () => {
  await visit('response', async (page) => {
    const notice = 'No request, served from the memory cache.';
    for (const [response, request, verdict] of [
      [`HTTP/1.1 200 OK\n\nContent-Type: text/html\n\n${DAY}`, undefined, FRESH],
      [`HTTP/1.1 200 OK\n${DAY}\n\nVary: *`, undefined, SENT],
      [
        `Summary\nURL: https://a.example/a\nStatus: 200\n\nRequest\n${notice}\n\nResponse\n${DAY}`,
        '',
        FRESH,
      ],
      [DAY, notice, FRESH],
    ]) {
      assert.match((await paste(page, response, { request })).verdict, verdict, response);
    }
  });
});

test('a rule that is stricter than RFC 9111 is named as such, and no other is', async () => {
  const modified = 'Last-Modified: Fri, 23 Oct 2020 12:00:00 GMT';
  await visit('response', async (page) => {
    for (const [response, settings, allowed] of [
      [`${DAY}\nSet-Cookie: a=1`, { shared: true }, 'storing this response. Another cache'],
      [modified, { shared: true, request: 'GET /a\nCookie: a=1' }, 'storing'],
      [`${DAY}, public\nSet-Cookie: a=1`, { shared: true }, 'serving Set-Cookie'],
      [`${DAY}\nVary: Cookie`, {}, 'a hit'],
      [modified, { server: true }, 'guessing'],
      ['Cache-Control: max-age=1', { server: true, down: true }, 'serving a stale'],
      [`${DAY}, private\nSet-Cookie: a=1`, { shared: true }, undefined],
      [DAY, { shared: true, request: 'GET /a\nAuthorization: Bearer a' }, undefined],
      ['Cache-Control: max-age=1, must-revalidate', { server: true, down: true }, undefined],
    ]) {
      const { reasons } = await paste(page, response, settings);
      const [, said] = reasons.split('stricter than RFC 9111, which allows ');
      assert.equal(said?.slice(0, allowed?.length), allowed, `${response}: ${reasons}`);
    }
  });
});

test("the browsers' panels are read, and a status that is assumed is named", async () => {
  await visit('response', async (page) => {
    const general = 'Request URL:\nhttps://a.example/a\nRequest Method:\nGET\nStatus Code:\n200 OK';
    const headers = [{ name: 'cache-control', value: 'max-age=86400' }];
    for (const [text, isAssumed, request] of [
      ['cache-control:\nmax-age=86400', true, ':method:\nGET\n:path:\n/ü\nx-name:\nЖ'],
      ['cache-control\nmax-age=86400', true],
      [`${general}\ncache-control:\nmax-age=86400`, false, general],
      [`:status: 200\n${DAY}`, false],
      [JSON.stringify({ 'Response Headers (40 B)': { headers } }, null, '\t'), true],
    ]) {
      const { verdict, notes } = await paste(page, text, { request });
      assert.match(verdict, FRESH, text);
      assert.equal(/200 is assumed/.test(notes), isAssumed, text);
    }
  });
});

test('a refused paste clears the result, and its error stands in the place of it', async () => {
  await visit('response', async (page) => {
    await says(page, /asked whether/);
    const { verdict, reasons, rows } = await paste(page, '200 OK\nwhat is this');
    assert.match(verdict, /^The response is not read/);
    assert.deepEqual([reasons, rows, await page.textContent('.status')], ['', [], '']);
    assert.equal(await page.locator('.time-line').count(), 0);
    assert.ok((await page.locator('.verdict').boundingBox()).y < page.viewportSize().height / 2);
    assert.equal(await page.getAttribute('[name=response]', 'aria-invalid'), 'true');
    await assertAccessible(page);
    assert.match((await paste(page, DAY, { request: 'TRACE /a' })).verdict, /cannot be made/);
    assert.match((await paste(page, DAY)).verdict, FRESH);
  });
});

test('the table agrees with the verdict, and each miss has its reason', async () => {
  const NONE = 'none: never served without the server';
  const [unstored, unused] = ['not stored', 'stored, but not served as it is'].map(
    (state) => `now: ${state}`,
  );
  const windows = 'max-age=60, stale-while-revalidate=86400, stale-if-error=86400';
  const part = `206 Partial Content\n${DAY}\nContent-Range: bytes 0-99/500`;
  const cookie = 'GET /a\nCookie: id=1';
  const DOWN = 'if the server is down';
  await visit('response', async (page) => {
    for (const [response, settings, verdict, reason, rows] of [
      [`${DAY}\nSet-Cookie: id=1`, { shared: true }, SENT, /sets a cookie/, [NONE, unstored]],
      [`${DAY}\nSet-Cookie: id=1`, {}, FRESH, /fresh/, ['fresh', DOWN, 'now: fresh']],
      [`Cache-Control: ${windows}, must-revalidate`, {}, SENT, /stale/, ['fresh', 'now: stale']],
      [
        `Cache-Control: ${windows}, must-revalidate`,
        { down: true },
        /the request fails/,
        /says must-revalidate/,
        ['fresh', 'now: stale'],
      ],
      [`Cache-Control: ${windows}, no-store`, {}, SENT, /no-store/, [NONE, unstored]],
      [DAY, { request: 'HEAD /a' }, SENT, /HEAD has no body/, [NONE, unstored]],
      [DAY, { request: 'POST /a' }, SENT, /only GET and HEAD/, [NONE, unstored]],
      [`304\n${DAY}`, {}, SENT, /304 only confirms/, [NONE, unstored]],
      [part, {}, SENT, /Only a part/, [NONE, unused]],
      [
        part,
        { request: 'GET /a\nRange: bytes=0-99' },
        FRESH,
        /fresh/,
        ['fresh', DOWN, 'now: fresh'],
      ],
      [`${DAY}\nVary: Cookie`, { request: cookie }, SENT, /Vary: Cookie/, [DOWN, unused]],
      [
        `${DAY}\nVary: Cookie`,
        { request: cookie, server: true },
        FRESH,
        /fresh/,
        ['fresh', 'now: fresh'],
      ],
      [`${DAY}, no-cache`, {}, SENT, /says no-cache/, [NONE, unused]],
      [`${DAY}\nAge: 90000`, {}, SENT, /its Age is 1 day/, [DOWN, 'now: stale']],
      [`${DAY}\nContent-Length: 9000000000`, {}, SENT, /maxBytes/, [NONE, unstored]],
      [
        `${DAY}\nETag: "ж"`,
        { request: 'GET /a\nCache-Control: max-age=0\nIf-None-Match: "ж"' },
        /asked whether it has changed/,
        /because of the request/,
        [DOWN, unused],
      ],
    ]) {
      const shown = await paste(page, response, settings);
      const about = JSON.stringify([response, settings, shown]);
      assert.match(shown.verdict, verdict, about);
      assert.match(shown.reasons, reason, about);
      assert.deepEqual(shown.rows, rows, about);
    }
  });
});
