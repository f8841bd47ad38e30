/** Parsing of the headers that a visitor pastes into the playground: all forms give the same. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { readPastes } from '../../www/source/response/paste.mjs';

const FIELDS = [
  ['cache-control', 'max-age=60'],
  ['date', 'Mon, 02 Nov 2026 12:00:00 GMT'],
  ['location', 'https://a.example/b'],
  ['vary', 'Accept-Encoding'],
  ['content-disposition', 'attachment; filename="отчёт.pdf"'],
];
const ASKED = [['accept', 'text/html']];
const written = (format, fields = FIELDS) => fields.map((field) => format(...field)).join('\n');
const plain = written((name, value) => `${name}: ${value}`);
const below = (colon, fields) => written((name, value) => `${name}${colon}\n${value}`, fields);
const marked = (mark, text) => text.replace(/^/gm, `${mark} `);
const named = (fields) => fields.map(([name, value]) => ({ name, value }));
const spaced = (text) => text.replaceAll('\n', '\n\n');
const json = (value) => JSON.stringify(value, null, '\t');

const HEAD = `HTTP/1.1 404 Not Found\n${plain}`;
const BOLD = HEAD.replace(/^([\w-]+):/gm, '\x1b[1m$1\x1b[0m:');
const REQUEST = 'PUT /a HTTP/1.1\nAccept: text/html';
const VERBOSE = `* Trying a\n${marked('>', REQUEST)}\n> \n${marked('<', HEAD)}\n< \n`;
const METER =
  '  % Total    % Received % Xferd  Average Speed   Time    Time     Time  Current\n' +
  '                                 Dload  Upload   Total   Spent    Left  Speed\n' +
  '\n  0     0    0     0    0     0      0      0 --:--:-- --:--:-- --:--:--     0';
const BLANK_METER =
  '  0      0   0      0   0      0      0      0                              0\n' +
  '100 34.08M 100 34.08M   0      0  4.17M      0   00:08   00:08          4.20M';
const GENERAL = [
  ['Request URL', '/a'],
  ['Request Method', 'PUT'],
  ['Status Code', '404 Not Found (from disk cache)'],
  ['Remote Address', '[::1]:443'],
  ['Referrer Policy', 'strict-origin-when-cross-origin'],
];
const chrome = (colon) =>
  `General\n${below(colon, GENERAL)}\n\nResponse Headers\nRaw\n${below(colon)}\n\n` +
  `Request Headers\n${below(colon, [[':authority', 'a.example'], ...ASKED])}`;

/** Pastes that have both the request and the response. */
const EXCHANGES = {
  'curl -v': `${VERBOSE}{ [9 bytes data]\nage: 9\n< age: 9\n* Connection #0 left intact`,
  'curl -v with its command': `me@box:~$ curl -v \\\n  http://a.example/a\n${VERBOSE}`,
  'curl -v with its progress meter': METER + VERBOSE.replace('< HTTP', `${METER}< HTTP`),
  'curl -v with a meter of blank times': VERBOSE.replace('< HTTP', `${BLANK_METER}< HTTP`),
  'curl -vL': `> GET /old HTTP/1.1\n> X: 1\n>\n< HTTP/1.1 301 Moved\n< Age: 9\n<\n${VERBOSE}`,
  'curl -iv': VERBOSE.replace(/^< (.+)$/gm, '< $1\n$1'),
  'a request above its response': `${REQUEST}\n\nbody\n\n${HEAD}`,
  "Chrome's panel": chrome(':'),
  "Chrome's panel without colons": chrome(''),
  "Chrome's panel without titles": below('', [...GENERAL, ...FIELDS, ...ASKED]),
  "Chrome's panel of HTTP/2 without titles": below(':', [
    ...GENERAL,
    ...FIELDS,
    [':authority', 'a.example'],
    ...ASKED,
  ]),
  "Chrome's panel with a notice": chrome(':').replace(
    'Request Headers',
    'Request Headersview source\nProvisional headers are shown\nLearn more',
  ),
  "Firefox's whole panel":
    'PUT\n\thttps://a.example/a\nStatus\n404\nNot Found\nVersionHTTP/1.1\n' +
    'Transferred98 B (10 B size)\nRequest PriorityHighest\nDNS ResolutionSystem\n' +
    [FIELDS, ASKED]
      .map((fields) => `\n\t\n${written((name, value) => `${name}\n\t${value}`, fields)}`)
      .join(''),
  "Safari's panel":
    `Summary\nURL: https://a.example/a\nStatus: 404\n\nRequest\n:method: PUT\n:path: /a\n` +
    `Accept: text/html\n\nResponse\n:status: 404\n${plain}`,
  "Safari's panel after a redirect, with a query":
    'Summary\nURL: https://a.example/old\nURL: https://a.example/a\nStatus: 404\n' +
    'Source: Network\nAddress: 127.0.0.1:443\nInitiator:\napp.js:1:20\n\n' +
    'Request\nGET /old\nCookie: a=1\n\nRedirect Response\n301 Moved Permanently\nAge: 9\n\n' +
    `Request\n:method: PUT\n:path: /a\nAccept: text/html\n\nResponse\n:status: 404\n${plain}\n\n` +
    'Query String Parameters\nage: 9\n\nRequest Data\nMIME Type: text/plain\nRequest Data:',
  'curl -v with empty lines': spaced(VERBOSE),
  "Chrome's panel with empty lines": spaced(chrome(':')),
  'a request and its response with empty lines': spaced(`${REQUEST}\n${HEAD}`),
  'curl -i with its command': `$ curl -siXPUT -H 'Accept: text/html' https://a.example/a\n${HEAD}`,
  'a HAR entry': json({
    time: 3,
    request: { method: 'PUT', url: '/a', headers: named(ASKED), cookies: [] },
    response: { status: 404, headers: named(FIELDS), content: { size: 1 } },
  }),
};

const RESPONSES = {
  'a status without a version': `404\n${plain}`,
  'HTTP/2 with CRLF': `HTTP/2 404 \n${plain}\n\n`.replaceAll('\n', '\r\n'),
  'a body that looks like headers': `${HEAD}\n\nage: 99999\n> quoted\n\nHTTP/1.1 500 Oops`,
  'a body that begins as a response': `${HEAD}\n\nHTTP/1.1 500 Oops\nage: 9`,
  redirects: `HTTP/1.1 301 Moved\nAge: 9\n\nHTTP/1.1 302 Found\nAge: 8\n\nmoved\n${HEAD}\n\n{}`,
  'interim responses': `HTTP/1.1 100 Continue\n\nHTTP/2 103\nlink: </a>\n\n${HEAD}`,
  "a proxy's tunnel": `HTTP/1.1 200 Connection established\n\n${HEAD}`,
  'a prompt, and bold names': `$ curl -i a.example\n${BOLD}`,
  "a proxy's tunnel with a length": `HTTP/1.1 200 OK\nContent-Length: 0\n\n${HEAD}`,
  'a prompt of two lines': `me@box MINGW64 ~\n$ curl -i a.example\n${HEAD}`,
  'a prompt that ends with the folder': `➜  ~ curl -i a.example\n${HEAD}`,
  'an empty line after each header': `${spaced(HEAD)}\n\n\n\n<p>age: 9</p>`,
  'an empty line after the status': HEAD.replace('\n', '\n\n'),
  'an empty line among the headers': `${HEAD.replace('\nvary', '\n \nvary')}\n\n{}`,
  'redirects with empty lines': spaced(`HTTP/1.1 301 Moved\nAge: 9\n${HEAD}`),
  "Safari's panel of a response from its memory":
    'Summary\nURL: https://a.example/a\nStatus: 404 Not Found\nSource: Memory Cache\n\n' +
    `Request\nNo request, served from the memory cache.\n\nResponse\n${plain}`,
  "Safari's panel of a response from its disk": `Status: 404\nRequest\nNo request, served from the disk cache.\nResponse\n${plain}`,
  "Chrome's panel with early hints": chrome(':').replace(
    'Response Headers',
    'Early Hints Headers\nage:\n9\nResponse Headers',
  ),
  'a progress meter': METER + HEAD,
  'a progress meter with blank times': `${BLANK_METER}\n${HEAD}`,
  'indented lines': `\n${marked(' ', HEAD)}`,
  'a folded value': HEAD.replace('; filename', ';\n\tfilename'),
  'a part of curl -v': marked('<', HEAD),
  'a part of curl -v without its first mark': marked('<', HEAD).slice(2),
  ':status': `:status: 404\n${plain}`,
  ':status in two lines': `:status:\n404\n${below(':')}`,
  ':status in two lines without colons': `:status\n404\n${below('')}`,
  'General without titles': `${below(':', GENERAL)}\n\n${below(':')}`,
  'General in single lines': `${written((name, value) => `${name}: ${value}`, GENERAL)}\n${plain}`,
  tabs: `404 Not Found\n${written((name, value) => `${name}\t${value}`)}`,
  "Firefox's panel":
    'Status\n404\nNot Found\nVersionHTTP/2\nTransferred1 kB (2 kB size)\n' +
    `Referrer Policyno-referrer\n\n${written((name, value) => `${name}\n\t${value}`)}`,
  "Firefox's JSON with its summary":
    json({ Status: '404Not Found', Version: 'HTTP/2', Transferred: '1 kB' }) +
    json({ 'Response Headers (1.2 kB)': { headers: named(FIELDS) } }),
};

const WITHOUT_STATUS = {
  'plain lines': plain,
  'plain lines and a body': `${plain}\n\nage: 9`,
  'plain lines with empty lines': spaced(plain),
  'two lines each with empty lines': spaced(below(':')),
  'two lines each': below(':'),
  'two lines each without colons': below(''),
  'a part of curl -v': marked('<', plain),
  "Firefox's JSON": json({ 'Response Headers (312 B)': { headers: named(FIELDS) } }),
  "Firefox's JSON in German": json({ 'Antwortkopfzeilen (312 B)': { headers: named(FIELDS) } }),
  'an object': json(Object.fromEntries(FIELDS)),
};

for (const [form, text] of Object.entries({ ...EXCHANGES, ...RESPONSES })) {
  test(`readPastes reads the response of ${form}`, () => {
    const { response, notes } = readPastes('GET /b', text);
    assert.deepEqual(response, { status: 404, headers: FIELDS });
    assert.doesNotMatch(notes.join(), /assumed/);
  });
}

for (const [form, text] of Object.entries(EXCHANGES)) {
  test(`readPastes reads the request of ${form}, from either field`, () => {
    const expected = { method: 'PUT', path: '/a', headers: ASKED };
    for (const { request } of [readPastes(text, '200'), readPastes('', text)]) {
      const path = request.path.replace('https://a.example', '');
      assert.deepEqual({ ...request, path }, expected);
    }
    assert.equal(readPastes(text, '').response.status, 404);
    assert.match(readPastes('GET /b', text).warnings.join(), /comes with another request: PUT/);
    assert.match(readPastes(text, '200').warnings.join(), /comes with another response/);
    assert.deepEqual(readPastes(text, text).warnings, []);
  });
}

for (const [form, text] of Object.entries(WITHOUT_STATUS)) {
  test(`readPastes assumes 200 for ${form} without a status, and says so`, () => {
    const { response, notes } = readPastes('GET /a', text);
    assert.deepEqual(response, { status: 200, headers: FIELDS });
    assert.match(notes.join(), /200 is assumed/);
  });
}

test('readPastes assumes GET for a request without a method, and says so', () => {
  for (const text of [
    'Accept: text/html',
    'accept\ntext/html',
    '> Accept: text/html',
    'https://a.example/a\nAccept: text/html',
    json({ 'Request Headers (20 B)': { headers: named(ASKED) } }),
  ]) {
    const { request, notes } = readPastes(text, '200');
    assert.deepEqual([request.method, request.headers], ['GET', ASKED], text);
    assert.match(notes.join(), /GET is assumed/);
  }
});

test('an Accept of the response stays there, and so does a body that is a command', () => {
  for (const text of [
    'Accept: text/html\nAge: 5',
    'HTTP/1.1 415 Unsupported Media Type\nAge: 5\nAccept: text/html',
    'Response Headers\nAge: 5\nAccept: text/html',
  ]) {
    assert.equal(readPastes('', text).response.headers.length, 2, text);
  }
  assert.equal(readPastes('', 'HTTP/2 404\n\ncurl -i a.example\nAge: 5').response.status, 404);
});

test('a header without a value does not take the next header as its value', () => {
  for (const text of [
    '200\nX-Empty:\nCache-Control: no-store',
    '200\nX-Empty:\nCache-Control:no-store',
    'x-empty:\ncache-control:\nno-store',
    'x-empty\ncache-control\nno-store',
    'x-empty\n\ncache-control\nno-store',
  ]) {
    const { headers } = readPastes('', text).response;
    assert.deepEqual(Object.fromEntries(headers), { 'x-empty': '', 'cache-control': 'no-store' });
  }
});

test('a paste that cannot be read is an error that names its field and the cause', () => {
  for (const [request, response, field, message] of [
    ['GET /a', '', 'response', /no status and no headers/],
    ['GET /a', REQUEST, 'response', /no status and no headers/],
    ['GET /a', '200 OK\nmax-age=5', 'response', /not "max-age=5"/],
    ['GET /a', '200 OK\nno-store\nAge: 5', 'response', /not "no-store"/],
    ['GET /a', 'hello', 'response', /not "hello"/],
    ['GET /a', 'HTTP/1.1 100 Continue', 'response', /100 is no final status/],
    ['GET /a', '{ "headers": [', 'response', /JSON, but is not complete/],
    [HEAD, HEAD, 'request', /this is a response/],
    ['', "curl 'https://a.example' \\\n  -H 'a: b'", 'response', /run it with -v/],
    [
      '',
      `curl -iL -d a a.example\nHTTP/1.1 302 Found\n\n${HEAD}`,
      'response',
      /changed the method/,
    ],
  ]) {
    assert.throws(() => readPastes(request, response), { field, message });
  }
});

test('a body that may be a header is named in a warning, and Content-Length marks a body', () => {
  for (const text of [
    '200\nETag: "a"\n\nage: 9',
    '200\nContent-Length: 24\n\nCache-Control: no-store\n',
  ]) {
    const { response, warnings } = readPastes('', text);
    assert.equal(response.headers.length, 1, text);
    assert.match(warnings.join(), /is taken as a part of the body/, text);
  }
  const { request, notes } = readPastes('GET /a\nHost: a\n\nAuthorization: Bearer a', '200');
  assert.equal(request.headers.length, 2);
  assert.match(notes.join(), /after an empty line are read as headers/);
});

test("the method and the status of a panel's summary count in either field", () => {
  const summary = below(':', GENERAL);
  assert.equal(readPastes(summary, plain).response.status, 404);
  const { request, warnings } = readPastes('Cookie: a=1', `${summary}\n${plain}`);
  assert.deepEqual(request, { method: 'PUT', path: '/a', headers: [['cookie', 'a=1']] });
  assert.deepEqual(warnings, []);
});

test('a command of curl gives the method and the headers of the request', () => {
  for (const [command, expected] of [
    ['curl -sI a.example', 'GET'],
    ['curl -i a.example | grep -d skip -H a:b', 'GET'],
    [`curl -i --json '{"a": "-X"}' a.example`, 'POST'],
    ['curl -iG -d a=1 a.example', 'GET'],
    [`curl -i --request=PUT --header='a: b=c' a.example`, 'PUT a,b=c'],
    ['curl -i https://ann:secret@a.example/', 'GET authorization,Basic credentials'],
    ['curl -i https://a.example/@ann', 'GET'],
    ['curl -i -oTd.txt --request delete a.example', 'DELETE'],
    ['curl -iT a.txt -u ann:secret a.example', 'PUT authorization,Basic credentials'],
    [`curl 'a.example' \\\n  -H 'a: "b"' \\\n  -b $'c=1; d=2'`, 'GET a,"b" cookie,c=1; d=2'],
    ['curl ^"a.example^" ^\n  -H ^"a: ^\\^"b^\\^"^" ^\n  --data-raw ^"c^"', 'POST a,"b"'],
    ['curl -H "Accept:" -H"Authorization: Bearer $T" a.example', 'GET authorization,Bearer $T'],
  ]) {
    for (const { request } of [readPastes(command, HEAD), readPastes('', `${command}\n${HEAD}`)]) {
      assert.equal([request.method, ...request.headers].join(' '), expected, command);
    }
  }
});

test('a command of curl that may take headers from a file is refused', () => {
  for (const option of ['-H @headers.txt', '-K options.txt', '-sn', '--netrc-file logins']) {
    const text = `curl -i ${option} a.example\n${HEAD}`;
    assert.throws(() => readPastes('', text), /a file may have added headers/, option);
  }
});
