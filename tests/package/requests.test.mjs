/** Parsing of request logs: all common formats yield the same requests. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { gzipSync } from 'node:zlib';

import { readRequests } from '../../www/source/requests/read.mjs';

const ids = Array.from({ length: 300 }, (_, at) => (at * at) % 23);
const keys = ids.map((id) => (id % 5 === 0 ? `/search?q=red,blue&p=${id}` : `/products/${id}`));
const quoted = (text) => (/[",;]/.test(text) ? `"${text}"` : text);
const at = (second) => new Date(Date.UTC(2026, 10, 22, 9, 0, second)).toISOString();
const lines = (format, end = '\n') => keys.map((key, place) => format(key, place) + end).join('');
const plain = lines((key) => key);
const address = (place) => `203.0.113.${place % 200}`;
const COMMON = (key, place) =>
  `${address(place)} - - [22/Nov/2026:09:00:00 +0000] "GET ${key} HTTP/1.1" 200 ${place}`;

const AGENT = 'Mozilla/5.0 (X11; Linux; x86_64; rv:1) (KHTML, like Gecko)';

/** For each file name, its content and the description of the part that is used as the key. */
const FORMS = {
  'plain.txt': [plain, 'the whole line'],
  'spreadsheet.txt': [
    Buffer.from(`\ufeff${lines((key) => key, '\r\n')}`, 'utf16le'),
    'the whole line',
  ],
  'blank.txt': [`\ufeff\n${lines((key) => key, ' \r\n\r\n')}`, 'the whole line'],
  'packed.txt.gz': [gzipSync(plain), 'the whole line'],
  'joined.gz': [
    Buffer.concat([gzipSync(plain.slice(0, 999)), gzipSync(plain.slice(999))]),
    'the whole line',
  ],
  'url.csv': [`URL\n${lines(quoted)}`, 'the whole line'],
  'sized.csv': [`key,size\n${lines((key) => `${quoted(key)},7`)}`, 'column 1, key'],
  'excel.csv': [
    `sep=;\r\nKey;Size\r\n${lines((key) => `${quoted(key)};7`, '\r\n')}`,
    'column 1, Key',
  ],
  'timed.csv': [
    `time,client,url\n${lines((key, place) => `${at(place)},${address(place)},${quoted(key)}`)}`,
    'column 3, url',
  ],
  'nameless.tsv': [
    lines((key, place) => [place, key, 12, place % 4, 'get'].join('\t')),
    'column 2',
  ],
  'apache.log': [lines(COMMON), 'the address of each GET and HEAD'],
  'nginx.log': [
    lines((key, place) => `${COMMON(key, place)} "-" "Mozilla/5.0 (X11)"`),
    'the address of each GET and HEAD',
  ],
  'cloudfront.log': [
    `#Version: 1.0\n#Fields: date time sc-bytes cs-method cs-uri-stem cs-uri-query\n${lines((key) =>
      ['2026-11-22', '09:00:00', 7, 'GET', ...`${key}?-`.split('?')].slice(0, 6).join('\t'),
    )}`,
    'column 5, cs-uri-stem with its query',
  ],
  'requests.jsonl': [
    lines((key, place) => JSON.stringify({ ts: at(place), key })),
    'the field key',
  ],
  'caddy.json': [
    lines((uri) => JSON.stringify({ level: 'info', request: { method: 'GET', uri }, size: 7 })),
    'the field request.uri',
  ],
  'nginx.json': [
    lines((key) => JSON.stringify({ request: `GET ${key} HTTP/2.0` })),
    'the field request',
  ],
  'list.json': [`[\n${lines((key) => `{"url":${JSON.stringify(key)}}`, ',\n')}]`, 'the field url'],
  'report.csv': [
    'Requests of today,,\r,,\rPage,Größe,When\r' +
      lines((key, place) => `${quoted(key)},7,${at(place)}`, '\r') +
      'Total,2100,\r',
    'column 1, Page',
  ],
  'windows.csv': [
    Buffer.from(`Größe;Ziel;Dauer\n${lines((key, place) => `${place};${key};0,5`)}`, 'latin1'),
    'column 2, Ziel',
  ],
  'agents.csv': [
    'id,referrer,target,agent\n' +
      lines((key, place) => `${place},https://a.example/${place},${quoted(key)},"${AGENT}"`),
    'column 3, target',
  ],
  'notes.csv': [
    `url,note\n${lines((key) => `${quoted(key)},"one\n""two"", three\n/four,5"`)}`,
    'column 1, url',
  ],
  'methods.csv': [
    'verb, path, query\n' +
      lines((key) => `POST, /cart, -\nGET, ${key.split('?')[0]}, "${key.split('?')[1] ?? ''}"`),
    'column 2, path with its query',
  ],
  'joined.csv': [lines((key, at) => `${at % 99 ? '' : 'n|uri\n'}${at}|${key}`), 'column 2, uri'],
  'errors.log': [
    lines(
      (key, place) =>
        `2026/11/22 [warn] slow, request: "GET /slow HTTP/1.1", host: "a"\n${COMMON(key, place)}`,
    ),
    'the address of each GET and HEAD',
  ],
  'express.log': [lines((key) => `GET ${key} 200 7 - 1.5 ms`), 'the address of each GET and HEAD'],
  'docker.json': [
    lines((key, place) => JSON.stringify({ log: `${COMMON(key, place)}\n`, time: at(place) })),
    'the field log',
  ],
  'shipped.ndjson': [
    lines((key, place) =>
      JSON.stringify({ id: place, file: { path: '/var/log/a' }, ClientRequestURI: key }),
    ),
    'the field ClientRequestURI',
  ],
};

/** Yields `content` like a stream, in chunks with arbitrary boundaries. */
async function* pieces(content, length = 997) {
  const bytes = Buffer.from(content);
  for (let at = 0; at < bytes.length; at += length) yield bytes.subarray(at, at + length);
}

for (const [name, [content, key]] of Object.entries(FORMS)) {
  test(`readRequests parses ${name}, and reports which part is the key`, async () => {
    const log = await readRequests(pieces(content), { name });
    assert.deepEqual(
      Array.from(log.ids, (id) => log.names[id]),
      keys,
    );
    assert.equal(log.key, key);
  });
}

test('odd rows, empty cells and blanks between numbers change no key', async () => {
  const odd = `url,size\n${lines((key, at) => (at === 9 ? '/a,b,7' : `${quoted(key)},7`))}`;
  const empty = lines((key, at) => ['', at, key, ''].join('\t'));
  const trace = ids.map((id, at) => `${at} ${id} 100\n`).join('');
  for (const [content, key] of [
    [odd, 'column 1, url'],
    [empty, 'column 3'],
    [trace, 'column 2'],
  ]) {
    const log = await readRequests(pieces(content), { name: 'a.txt' });
    assert.deepEqual([log.key, log.ids.length], [key, 300]);
    assert.ok(log.names.length <= 24, `${log.names.length} keys`);
  }
});

test('a .u32 file is read as 32-bit keys, and a truncated one is an error', async () => {
  const words = Buffer.from(Uint32Array.from(ids).buffer);
  const log = await readRequests(pieces(words), { name: 'ids.u32' });
  assert.deepEqual(
    Array.from(log.ids, (id) => Number(log.names[id])),
    ids,
  );
  await assert.rejects(readRequests(pieces(words.subarray(1)), { name: 'a.u32' }), /multiple of 4/);
});

test('another column may be named, by its name or its number', async () => {
  const [content] = FORMS['timed.csv'];
  for (const key of ['client', 'CLIENT', '2']) {
    const { names } = await readRequests(pieces(content), { name: 'a.csv', key });
    assert.deepEqual(names.slice(0, 2), [address(0), address(1)]);
  }
  const unknown = readRequests(pieces(content), { name: 'a.csv', key: 'path' });
  await assert.rejects(unknown, /no column is called path; there are time, client, url/);
});

test('readRequests skips writes, and rejects a log without requests', async () => {
  const log = `${COMMON('/a', 1)}\n${COMMON('/a', 2).replace('GET', 'POST')}\n${COMMON('/b', 3)}\n`;
  const { names, sizes } = await readRequests(pieces(log), { name: 'a.log' });
  assert.deepEqual(
    [names, [...sizes]],
    [
      ['/a', '/b'],
      [1, 3],
    ],
  );
  await assert.rejects(readRequests(pieces(' \n'), { name: 'a.log' }), /a\.log holds no requests/);
});

test('a quoted cell may span chunks, and a stray quote loses only one line', async () => {
  const rows = `${lines((key) => `${quoted(key)},"a\nb"`)}`.repeat(20);
  const whole = await readRequests(pieces(`url,note\n${rows}`, 101), { name: 'a.csv' });
  assert.deepEqual([whole.ids.length, whole.skipped], [6_000, { writes: 0, others: 1 }]);
  const flat = lines((key) => `${quoted(key)},a`);
  const stray = await readRequests(pieces(`url,note\n${flat}/x,"cut\n${flat}`), { name: 'a.csv' });
  assert.deepEqual([stray.ids.length, stray.skipped], [600, { writes: 0, others: 2 }]);
});

test('reading a log reports the column, the first keys and what was skipped', async () => {
  const { summary } = await readRequests(pieces(FORMS['methods.csv'][0]), { name: 'a.csv' });
  assert.equal(
    summary,
    'Read as separated values. The key: column 2, path with its query. The first keys: ' +
      '"/search?q=red,blue&p=0", "/products/1", "/products/4". ' +
      'Skipped: 300 writes and 1 other line.',
  );
});

test('reading a log warns if no key repeats, or if the key column is a guess', async () => {
  const warningsOf = async (content, key) =>
    (await readRequests(pieces(content), { name: 'a.csv', key })).warnings.join();
  assert.match(await warningsOf(FORMS['timed.csv'][0], 'time'), /^No key repeats/);
  assert.equal(await warningsOf(FORMS['timed.csv'][0]), '');
  const two = `n,user,product\n${lines((_, at) => `${at},u${at % 7},p${at % 11}`)}`;
  assert.match(await warningsOf(two), /^The column is a guess/);
  assert.equal(await warningsOf(two, 'user'), '');
});

test('a file without keys is an error that names the cause and the remedy', async () => {
  const monitor = lines((key, place) => `17${place}00000000.5 [0 ::1] "get" "page:${key}"`);
  for (const [content, says] of [
    [monitor, /no access log, CSV or JSON.*number of the word/],
    [JSON.stringify({ log: { entries: keys.map((url) => ({ url })) } }, null, 2), /one JSON doc/],
    [`time,id\n${lines((_, place) => `${at(place)},${place}`)}`, /no column looks like.*time, id/],
    [Buffer.from('PK\x03\x04\x14\0\x06\0\x08'), /no text.*as CSV/],
  ]) {
    await assert.rejects(readRequests(pieces(content), { name: 'a' }), says);
  }
  const { names } = await readRequests(pieces(monitor), { name: 'a', key: '5' });
  assert.equal(names[1], '"page:/products/1"');
});

test('readRequests stops after `most` requests', async () => {
  const { ids, isCut } = await readRequests(pieces(plain), { name: 'a', most: 100 });
  assert.deepEqual([ids.length, isCut], [100, true]);
  const words = await readRequests(pieces(Buffer.alloc(999)), { name: 'a.u32', most: 9 });
  assert.equal(words.ids.length, 9);
});

const read = (content, name = 'a.csv') => readRequests(pieces(content, 100), { name });

test('a request without a size gets that of its key, and the summary counts them', async () => {
  const requests = [
    ['/a', '-'],
    ['/a', 70],
    ['/b', '-'],
    ['/a', 80],
    ['/a', '-'],
  ];
  for (const [head, line] of [
    ['', (url, size) => `::1 - - [22/Nov/2026:09:00:00 +0000] "GET ${url} HTTP/1.1" 304 ${size}`],
    ['url,size\n', (url, size) => `${url},${size}`],
    ['url;bytes\n', (url, size) => `${url};${size === '-' ? 'n/a' : size}`],
    ['', (url, size) => JSON.stringify({ url, size: size === '-' ? null : size })],
  ]) {
    const { sizes, summary } = await read(head + requests.map((one) => line(...one)).join('\n'));
    assert.deepEqual([...sizes], [70, 70, 0, 80, 70]);
    assert.match(summary, /Requests without a size: 3;/);
  }
});

test('sizes are read as spreadsheets write them', async () => {
  const forms = ['1,234', '1234.0', '1234,00', '1,234.00', '1.234,00', '1\u202f234', "1'234"];
  for (const size of [...forms, '1.234E+03', '1233.6', '+1234']) {
    const { sizes, summary } = await read(`url,size\n/a,7\n/a,"${size}"\n`);
    assert.deepEqual([...sizes], [7, 1234], size);
    assert.doesNotMatch(summary, /size/i);
  }
});

test('a size that is unclear is named, and no size is used', async () => {
  for (const size of ['1.234', '12 kB', '-5', 'large']) {
    const { sizes, summary } = await read(`url;size\n/a;7\n/a;${size}\n/b;7\n`);
    assert.equal(sizes, undefined);
    assert.ok(summary.includes(`The sizes are not used: request 2 has "${size}"`), summary);
  }
});

test('an archive is refused by the name of its format, whatever the file is called', async () => {
  const tar = `${'access.log'.padEnd(257, '\0')}ustar\x0000`.padEnd(512, '\0') + plain;
  for (const [content, format] of [
    [tar, 'tar'],
    [gzipSync(tar), 'tar'],
    [`PK\x03\x04${plain}`, 'zip'],
    [Buffer.from(`\xfd7zXZ\0${plain}`, 'latin1'), 'xz'],
    [`BZh91AY&SY${plain}`, 'bzip2'],
  ]) {
    for (const name of ['logs', 'a.u32.gz']) {
      await assert.rejects(read(content, name), new RegExp(`archive \\(${format}\\).*Unpack`));
    }
  }
  await assert.rejects(read(gzipSync(plain), 'old.TAR.gz'), /archive \(tar\)/);
});

/** Reads lines that are joined by `|`, and returns the keys of its requests joined by spaces. */
async function keysOf(text, chosen) {
  const log = await readRequests(pieces(text.replaceAll('|', '\n')), { name: 'a.csv', ...chosen });
  const found = Array.from(log.ids, (id) => log.names[id]).join(' ');
  return { ...log, found, warned: log.warnings.join(' ') };
}

test('a column with an unsure name is taken before the users, as a guess', async () => {
  const users = ['ann', 'ann', 'bob', 'bob', 'ann', 'ann'];
  for (const name of ['Route', 'File Path', 'Location', 'Search query', 'Query', 'Redirect']) {
    for (const prefix of ['/', '']) {
      for (const times of [1, 10]) {
        const asked = [...'abacab'.repeat(times)].map((key) => prefix + key);
        const rows = asked.map(
          (key, at) => `${at + 1},10:${10 + (at % 50)},${key},${users[at % 6]}`,
        );
        const { found, warned } = await keysOf([`ID,Time,${name},User`, ...rows].join('|'));
        assert.equal(found, asked.join(' '), name);
        assert.match(warned, /^The column is a guess/);
      }
    }
  }
});

test('an unsure column yields to the URL, and two likely ones are a guess', async () => {
  const clear = await keysOf('Route,URL|/p/:id,/p/1|/p/:id,/p/2|/p/:id,/p/1');
  assert.equal(clear.found, '/p/1 /p/2 /p/1');
  for (const text of [
    'From,To|/a,/x|/b,/x|/a,/y',
    'Page,Item|a,x|b,x|a,y',
    'Agent,Who|a,x|b,x|a,y',
  ]) {
    assert.match((await keysOf(text)).warned, /The column is a guess/, text);
  }
});

test('the paths of different hosts are kept apart, unless the path is chosen', async () => {
  const rows = '10:00,a.example,/x|10:01,B.example,/x|10:02,a.example,/x';
  const apart = 'a.example/x b.example/x a.example/x';
  for (const head of ['Time,Host,Path|', 'Time,Site,URL|', '']) {
    const { found, warned, columns } = await keysOf(head + rows);
    assert.equal(found, apart);
    assert.match(warned, /kept apart by/);
    assert.equal((await keysOf(head + rows, { key: columns.at(-1).value })).found, apart);
    assert.equal((await keysOf(head + rows, { key: '3' })).found, '/x /x /x');
  }
  const virtual = ['a', 'b', 'a'].map((host) => `${host}.example ${COMMON('/x', 1)}`);
  assert.equal((await keysOf(virtual.join('|'))).found, apart);
  const late = await keysOf(`Host,Path|${'a,/x|a,/y|'.repeat(600)}b,/x`);
  assert.deepEqual(late.names, ['/x', '/y', 'b/x']);
  const machines = ['a', 'b'].map((hostname) => JSON.stringify({ pid: 1, hostname, url: '/x' }));
  assert.equal((await keysOf(machines.join('|'))).found, '/x /x');
});

test('a first row that may be a header is named as a guess, and can be chosen', async () => {
  for (const [first, rest, isHeader] of [
    ['Product', 'A|B|A|C|A|B', true],
    ['SKU', 'A|B|A', true],
    ['Artikel', 'sku-1|sku-2|sku-1', true],
    ['Fruit', 'fig|pear|fig', true],
    ['home', '/a|/b|/a', true],
    ['apple', 'fig|pear|fig', false],
    ['Apple', 'Fig|Pear|Fig', false],
  ]) {
    const [text, without] = [`${first}|${rest}`, rest.replaceAll('|', ' ')];
    const all = `${first} ${without}`;
    const { found, warned } = await keysOf(text);
    assert.equal(found, isHeader ? without : all);
    assert.match(warned, new RegExp(`The header is a guess: "${first}"`));
    for (const key of [undefined, 'line']) {
      const yes = await keysOf(text, { key, hasHeader: true });
      const no = await keysOf(text, { key, hasHeader: false });
      assert.deepEqual([yes.found, no.found, yes.warned + no.warned], [without, all, '']);
    }
  }
  const two = await keysOf('Product,Buyer|A,ann|B,ann|A,bob|C,bob');
  assert.equal(two.found, 'A B A C');
  for (const text of ['Product,|A,|B,|A,', '```csv|Product|A|B|A|```']) {
    assert.equal((await keysOf(text)).found, 'A B A');
  }
  for (const text of ['A|B|A', 'k0|k1|k2|k1', 'key|a|b|a']) {
    assert.equal((await keysOf(text)).warned, '', text);
  }
});

test("a column is joined to the path only if it is a URL's query, or chosen", async () => {
  const rows = '|10:00,/s,red|10:01,/s,q=1|10:02,/a,|10:03,/s,red';
  for (const name of ['Search query', 'Query', 'sql_query', 'args']) {
    const text = `Time,Page,${name}${rows}`;
    const { found, warned, columns } = await keysOf(text);
    assert.equal(found, '/s /s /a /s', name);
    assert.ok(warned.includes(`"${name}" is no part of the key`), warned);
    assert.equal(columns.at(-1).label, `Page + ${name}`);
    for (const key of [columns.at(-1).value, columns.at(-1).label]) {
      const chosen = await keysOf(text, { key });
      assert.deepEqual([chosen.found, chosen.warned], ['/s?red /s?q=1 /a /s?red', '']);
    }
  }
  const pairs = '|/s,q=1|/s,q=2|/s,q=1';
  assert.equal((await keysOf(`Page,Search query${pairs}`)).found, '/s /s /s');
  assert.equal((await keysOf(`Page,Query string${pairs}`)).found, '/s?q=1 /s?q=2 /s?q=1');
  const all = await keysOf('Site,Page,Query|shop,/s,a|blog,/s,b', { key: 'Site+Page+Query' });
  assert.equal(all.found, 'shop/s?a blog/s?b');
  const sites = await keysOf('Site,Page|shop,/a|blog,/a|shop,/b');
  assert.match(sites.warned, /"Site" is no part of the key.*choose "Site \+ Page"/);
});

test('only reads count, whatever share of the rows and whichever of them are writes', async () => {
  for (const isWrite of [
    (at) => at % 50 === 1,
    (at) => at % 5 === 1,
    (at) => at % 10 !== 1,
    (at) => at < 1_100,
    (at) => at >= 1_100,
  ]) {
    const all = Array.from({ length: 1_200 }, (_, at) => at);
    const reads = all.filter((at) => !isWrite(at)).map((at) => at % 7);
    for (const [head, row, read, write] of [
      ['time,op,key|', (at, op) => `${at},${op},${at % 7}`, 'GET', 'SET'],
      ['Zeit;Art;Artikel|', (at, op) => `${at};${op};${at % 7}`, 'read', 'write'],
      ['', (at, op) => `${at},${at % 7},${op}`, 'gets', 'delete'],
      ['', (at, op) => `${op} ${at % 7}`, 'get', 'set'],
      ['', (at, cmd) => JSON.stringify({ cmd, key: at % 7 }), 'HGET', 'HSET'],
    ]) {
      const text = head + all.map((at) => row(at, isWrite(at) ? write : read)).join('|');
      const { found, skipped, warned } = await keysOf(text);
      assert.equal(found, reads.join(' '), `${write}: ${isWrite}`);
      assert.equal(skipped.writes, all.length - reads.length);
      assert.doesNotMatch(warned, /operations/);
    }
  }
});

test('an unknown operation is named, and the reads can be chosen', async () => {
  const rows = Array.from({ length: 40 }, (_, at) => `${at % 2 ? 'store' : 'get'},k${at % 3}`);
  const unnamed = await keysOf(['Art,Key', ...rows].join('|'));
  assert.equal(unnamed.ids.length, 20);
  assert.match(unnamed.warned, /skipped, as a guess: "STORE"/);
  for (const [read, other, guess, says] of [
    ['GET', 'BUMP', 'a a', /^Unknown operations are skipped, as a guess: "BUMP"\./],
    ['R', 'W', 'a b a b', /^Unknown operations count as reads, as a guess: "R", "W"\./],
    ['0', '1', 'a b a b', /^Unknown operations count as reads/],
  ]) {
    const text = `op,key|${read},a|${other},b|${read},a|${other},b`;
    const { found, warned, warnings, operations } = await keysOf(text);
    assert.equal(found, guess, warned);
    assert.match(warnings.at(-1), says);
    assert.deepEqual(
      operations.map(({ name }) => name),
      [read, other],
    );
    const chosen = await keysOf(text, { reads: [other] });
    assert.equal(chosen.found, 'b b');
    assert.doesNotMatch(chosen.warned, /operations/);
  }
});

test("an application's own names of reads and writes are offered, with a warning", async () => {
  for (const [name, read, write] of [
    ['action', 'fetch', 'store'],
    ['action', 'view', 'delete'],
    ['type', 'cache.get', 'cache.set'],
    ['eventName', 'GetObject', 'PutObject'],
    ['is_write', 'false', 'true'],
  ]) {
    const text = `${name},key|${read},a|${write},b|${read},a|${read},c`;
    const { warned, operations } = await keysOf(text);
    assert.match(warned, /Unknown operations count as reads/, text);
    assert.equal((await keysOf(text, { reads: [operations[0].name] })).found, 'a a c', text);
  }
  const { warned } = await keysOf('topic,key|settings,a|/set/up,b|reset,a|news,c');
  assert.doesNotMatch(warned, /operations/);
});

test('the sites of an access log are kept apart, wherever its lines have the host', async () => {
  const combined = (at) => `${COMMON('/x', at)} "https://r${at}.example/" "${AGENT}"`;
  const logOf = (line, hosts) => hosts.map((host, at) => line(combined(at), host, at)).join('|');
  const hosts = ['a.example', 'b.example', 'a.example'];
  for (const line of [
    (usual, host) => `${usual} "${host}"`,
    (usual, host) => `${usual} "-" ${host} 0.003 HIT`,
    (usual, host) => `${usual} rt=0.1 host="${host}"`,
    (usual, host, at) => `${usual} ${at === 1 ? '10.0.0.1, ' : ''}10.0.0.2 ${host}`,
    (usual, host) => usual.replace(' "GET', ` ${host} "GET`),
    (_, host, at) => `${address(at)};"GET /x HTTP/1.1";200;${host}`,
    (usual, host) => usual.replace(' - - ', ` ${host} - `),
    (usual, host, at) => `${host} ${usual.replace(/^\S+/, `pc${at}.example`)}`,
  ]) {
    const text = logOf(line, hosts);
    const { found, warned, columns } = await keysOf(text);
    assert.equal(found, 'a.example/x b.example/x a.example/x', text);
    assert.match(warned, /^The paths are kept apart by field \d+ \("a\.example"\)/);
    const [alone, joined] = await Promise.all(
      columns.map(({ value }) => keysOf(text, { key: value })),
    );
    assert.deepEqual([alone.found, joined.found, joined.warned], ['/x /x /x', found, '']);
  }
  const atEnd = (usual, host) => `${usual} "${host}"`;
  const late = await keysOf(logOf(atEnd, [...Array(1_000).fill('a.example'), 'b.example']));
  assert.deepEqual(late.names, ['/x', 'b.example/x']);
  assert.match(late.warned, /kept apart/);
  const foreign = await keysOf(logOf(atEnd, ['a.xn--p1ai', 'b.xn--p1ai']));
  assert.equal(foreign.found, 'a.xn--p1ai/x b.xn--p1ai/x');
  const intranet = logOf(atEnd, ['shop', 'blog', 'shop']);
  assert.match((await keysOf(intranet)).warned, /If field 10 \("shop"\).*choose 10\+address/);
  assert.equal((await keysOf(intranet, { key: '10+address' })).found, 'shop/x blog/x shop/x');
  const byAddress = logOf(atEnd, ['10.0.0.1', '10.0.0.2:8080', '10.0.0.1']);
  assert.match((await keysOf(byAddress)).warned, /If field 10 \("10\.0\.0\.1"\) names the site/);
  const apart = await keysOf(byAddress, { key: '10+address' });
  assert.equal(apart.found, '10.0.0.1/x 10.0.0.2:8080/x 10.0.0.1/x');
  const upstreams = logOf((usual, host, at) => `${usual} ${host} 10.0.0.${at}:80`, ['a', 'b', 'a']);
  assert.match((await keysOf(upstreams)).warned, /If field 10 \("a"\)/);
  const forwardedFor = ids.map((_, place) => address(place));
  assert.doesNotMatch((await keysOf(logOf(atEnd, forwardedFor))).warned, /site/);
  const clients = logOf((usual, host) => usual.replace(/^\S+ - -/, `${host} - ${host}`), hosts);
  assert.equal((await keysOf(clients)).found, '/x /x /x');
});
