/** The server never prints a secret, and accepts keys and tokens in all common forms. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import test from 'node:test';

import { Native, program, withNative } from '../lib/servers/native.mjs';

const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-'));
const at = (name) => path.join(folder, name);
const own = Object.entries(process.env).filter(([name]) => !name.startsWith('TIDECACHE_'));

/** Writes a file and returns its path. */
function file(name, content) {
  writeFileSync(at(name), content);
  return at(name);
}

/** Runs `tidecache-node --check` with these settings, and returns its output and exit status. */
function check(flags, variables = {}) {
  const env = { ...Object.fromEntries(own), ...variables };
  const all = ['--check', '--listen', '127.0.0.1:0', ...flags];
  const { status, stdout, stderr } = spawnSync(program, all, { env, encoding: 'utf8' });
  return { status, said: stdout + stderr };
}

/** Fails if a text contains ten characters of a secret, or all of a shorter one, in any encoding. */
function hides(said, secret, how) {
  for (let start = 0; start === 0 || start + 10 <= secret.length; start += 5) {
    const part = secret.slice(start, start + 10);
    for (const form of [
      part,
      JSON.stringify(part).slice(1, -1),
      [...Buffer.from(part)].join(', '),
    ]) {
      assert.ok(!said.includes(form), `${how} has it say a secret: ${said.slice(0, 300)}`);
    }
  }
}

const openssl = (...words) =>
  execFileSync('openssl', words, { stdio: ['ignore', 'pipe', 'ignore'] });
openssl(
  ...['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=localhost'],
  ...['-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', at('key.pem'), '-out', at('cert.pem')],
);
const [cert, key] = ['cert.pem', 'key.pem'].map((name) => readFileSync(at(name), 'utf8'));
const base64 = (text) => Buffer.from(text).toString('base64');
/** Ways in which mail, editors, environment variables, CI and clusters mangle PEM text. */
const WRITTEN = {
  'without line ends': (pem) => pem.replaceAll('\n', ''),
  'with blanks for line ends': (pem) => pem.replaceAll('\n', ' '),
  'with escaped line ends': (pem) => pem.replaceAll('\n', '\\n'),
  'with those of Windows': (pem) => pem.replaceAll('\n', '\r\n'),
  'in quotes': (pem) => JSON.stringify(pem),
  'as base64': base64,
  'behind a byte order mark': (pem) => `\ufeff${pem}`,
  'with blanks at the ends of lines': (pem) => pem.replaceAll('\n', '  \n'),
};

test('keys and certificates are read whatever their line breaks are', async (t) => {
  for (const [how, written] of Object.entries(WRITTEN)) {
    const files = ['--tls-cert', file('c', written(cert)), '--tls-key', file('k', written(key))];
    assert.deepEqual([how, check(files).status], [how, 0]);
    const variables = { TIDECACHE_TLS_CERT: written(cert), TIDECACHE_TLS_KEY: written(key) };
    assert.deepEqual([how, check([], variables).status], [how, 0]);
  }
  const env = { TIDECACHE_TLS_CERT: base64(cert), TIDECACHE_TLS_KEY: key.replaceAll('\n', '\\n') };
  const native = await Native.start({ env });
  t.after(() => native.end());
  const status = await new Promise((resolve, reject) => {
    const url = `${native.http.replace('http:', 'https:')}/healthz`;
    https
      .get(url, { ca: cert }, (response) => resolve(response.resume().statusCode))
      .on('error', reject);
  });
  assert.equal(status, 200);
  hides(native.lines.join('\n'), key, 'a key in a variable');
});

test('errors name the type of an unusable key and do not show it', () => {
  const encrypted = openssl(
    'pkey',
    '-in',
    at('key.pem'),
    '-aes128',
    '-passout',
    'pass:x',
  ).toString();
  const elliptic = openssl('ecparam', '-name', 'prime256v1', '-genkey').toString();
  const body = key.split('\n').slice(1, -2).join('\n');
  for (const [text, said] of [
    [encrypted, /encrypted/],
    [elliptic, /another certificate/],
    [cert, /this is a certificate/],
    [openssl('pkey', '-in', at('key.pem'), '-pubout').toString(), /this is a public key/],
    [key.slice(0, -60), /cut off/],
    [key.replace('-----\n', '---\n'), /-----BEGIN/],
    [key.replace(body, body.slice(0, 400)), /cut off|not an RSA/],
    [body, /-----BEGIN/],
  ]) {
    for (const value of [text, text.replaceAll('\n', '\\n'), text.replaceAll('\n', '')]) {
      const secret = value.includes('PUBLIC') || value === cert ? body : value;
      const asFile = check(['--tls-cert', at('cert.pem'), '--tls-key', file('k', value)]);
      assert.match(asFile.said, said);
      hides(asFile.said, secret.replace(/^-+BEGIN[ A-Z]+-+/, ''), `${said} in a file`);
      const env = { TIDECACHE_TLS_CERT: at('cert.pem'), TIDECACHE_TLS_KEY: value };
      const asVariable = check([], env);
      assert.notEqual(asVariable.status, 0);
      hides(asVariable.said, secret.replace(/^-+BEGIN[ A-Z]+-+/, ''), `${said} in a variable`);
    }
  }
  const asFlag = check(['--tls-cert', at('cert.pem'), '--tls-key', key]);
  assert.match(asFlag.said, /everybody on the machine/);
  hides(asFlag.said, body, 'a key as a flag');
});

/** Realistic passwords; the server prints no part of them. */
const SECRETS = [
  'hunter2',
  'Correct Horse',
  'p@ss/w#rd%x',
  'Zm9vYmFy+/==',
  'a1b2c3d4e5f60718293a4b5c',
];

test('a secret in the wrong place is not repeated', () => {
  for (const secret of SECRETS) {
    const config = (text) => ['--config', file('node.toml', text)];
    const places = {
      'a word by itself': [[secret]],
      'a flag': [[`--${secret}`]],
      'a short flag': [[`-a${secret}`]],
      'an unknown flag': [['--tokn', secret]],
      'an unknown flag with =': [[`--token=${secret}`]],
      'the value of a flag without one': [[`--check=${secret}`]],
      "a flag of the sentinels' password": [
        ['--engine', 'redis+sentinel://127.0.0.1:1/main', '--engine-sentinel-password', secret],
      ],
      'a flag of a password': [['--engine', 'redis://127.0.0.1:1', '--engine-password', secret]],
      'an engine': [['--engine', `redis://:${secret}@127.0.0.1:1`]],
      'an engine without its host': [[], { TIDECACHE_ENGINE: `redis://user:${secret}` }],
      'an engine with an escaped @': [[], { TIDECACHE_ENGINE: `redis://u:${secret}%40a:1` }],
      'a listener': [['--http', `http://u:${secret}@127.0.0.1:0`]],
      'an origin': [['--origins', `https://u:${secret}@app.example`]],
      'a level of the log': [['--log', secret]],
      'a number': [['--epoch', secret]],
      'a file of tokens': [['--tokens-file', secret]],
      'a variable for one': [[], { TIDECACHE_TOKENS_FILE: secret }],
      'the configuration': [['--config', secret]],
      'a setting of the file': [config(`"${secret}" = 1`)],
      'a table of the file': [config(`["${secret}"]\na = 1`)],
      'text without quotes': [config(`log = ${secret}`)],
      'text that does not end': [config(`engine_password = "${secret}`)],
      'a name in a token': [config(`[[tokens]]\n"${secret}" = 1`)],
      'a token with a blank': [config(`[[tokens]]\nsecret = "a ${secret}"`)],
      'the file of a token': [config(`[[tokens]]\nfile = "${secret}"`)],
      'a list of tokens': [config(`tokens = ["${secret}"]`)],
      'a named token': [['--tokens-file', file('tokens', `pages: ${secret}\n`)]],
    };
    for (const [place, [flags, variables]] of Object.entries(places)) {
      const { status, said } = check(flags, variables);
      assert.notEqual(status, 0, `${place} takes ${secret}`);
      hides(said, secret, place);
    }
  }
});

test('line breaks, quotes and byte order marks around tokens are ignored', async () => {
  const bytes = Buffer.from('\ufefft0ken\r\n', 'utf16le');
  for (const [how, flags, variables] of [
    ['a line end', [], { TIDECACHE_TOKENS: 't0ken\r\n' }],
    ['quotes', [], { TIDECACHE_TOKENS: '"t0ken"' }],
    ['a byte order mark', ['--tokens-file', file('bom', '\ufefft0ken\n')]],
    ['the text of PowerShell', ['--tokens-file', file('utf16', bytes)]],
    ['a remark', ['--tokens-file', file('remark', '# of pages\nt0ken\n')]],
    [
      'a file',
      ['--config', file('t.toml', `[[tokens]]\nfile = "${file('bom', '\ufefft0ken\r\n')}"`)],
    ],
  ]) {
    await withNative({ flags, env: variables }, async (native) => {
      const status = async (token) => {
        const headers = { authorization: `Bearer ${token}` };
        return (await native.fetch('/v1/kv/none', { headers })).status;
      };
      assert.deepEqual([how, await status('t0ken'), await status('other')], [how, 404, 401]);
    });
  }
  for (const engine of ['redis://:p@ss/w#rd%x@127.0.0.1:1', 'redis://:100%@127.0.0.1:1\n']) {
    assert.equal(check([], { TIDECACHE_ENGINE: engine }).status, 0, engine);
  }
});

test('errors for wrong tokens and invalid commands do not repeat them', () =>
  withNative({ env: { TIDECACHE_TOKENS: 'r1ght' }, flags: ['--log', 'debug'] }, async (native) => {
    const secret = 'wr0ng-s3cret';
    const wire = native.connect();
    const lines = [`AUTH ${secret}`, `AUTH me ${secret}`, `HELLO 3 AUTH default ${secret}`, secret];
    await wire.say(`${lines.join('\r\n')}\r\nQUIT\r\n`).closed;
    assert.equal(wire.text.match(/^-/gm).length, 4, wire.text);
    const headers = { authorization: `Bearer ${secret}` };
    const answers = await Promise.all(
      [
        [`/metrics?token=${secret}`, { headers }],
        [`/${secret}`, { headers }],
        ['/', { method: 'POST', headers, body: `["AUTH","${secret}"]` }],
        ['/v1/tickets', { method: 'POST', headers }],
      ].map(async ([where, options]) => {
        const response = await native.fetch(where, options);
        return JSON.stringify([...response.headers]) + (await response.text());
      }),
    );
    hides(answers.join('') + wire.text + native.lines.join('\n'), secret, 'a wrong login');
  }));
