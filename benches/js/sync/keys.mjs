/** Generates realistic keys, as new strings from parsed input. It runs in Node and in pages. */
import { seeded, zipf } from '../../../tests/lib/keys.mjs';

const SKEW = 0.9;
/** The number of distinct keys, as a multiple of the cache size. */
const UNIVERSE = 3;

const HEX = '0123456789abcdef';
const BASE64URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const NAMES = ['ada', 'alan', 'barbara', 'donald', 'edsger', 'frances', 'grace', 'john', 'leslie'];
const SURNAMES = ['allen', 'backus', 'dijkstra', 'hopper', 'knuth', 'lamport', 'liskov', 'turing'];
const HOSTS = ['example.com', 'example.com', 'mail.example.org', 'example.net'];
const FOLDERS = ['src', 'src/components', 'src/utils', 'lib', 'test', 'dist/esm'];
const ENDINGS = ['.js', '.ts', '.test.ts', '.json'];

/** Strings from a JSON body. V8 interns strings of up to ten characters, with their hashes. */
const fromJson = (inputs) => JSON.parse(JSON.stringify(inputs));
/** The lines of a text, which are slices of one string. */
const fromLines = (inputs) => inputs.join('\n').split('\n');

/** For each kind of key, `make` returns one input, and `parse` turns many inputs into keys. */
const KINDS = {
  id: { make: ({ below }) => String(1e6 + below(9e6)), parse: fromJson },
  uuid: {
    make: ({ text }) => [8, 4, 4, 4, 12].map((length) => text(HEX, length)).join('-'),
    parse: fromJson,
  },
  email: {
    make: ({ below, pick }) => `${pick(NAMES)}.${pick(SURNAMES)}${below(1e4)}@${pick(HOSTS)}`,
    parse: fromJson,
  },
  url: {
    make: ({ below }) =>
      `https://shop.example.com/api/products/${below(1e5)}/reviews?page=${below(9)}&sort=newest`,
    parse: fromJson,
  },
  path: {
    make: ({ below, pick }) =>
      `/srv/app/packages/part-${below(60)}/${pick(FOLDERS)}/${pick(NAMES)}-${below(99)}` +
      pick(ENDINGS),
    parse: fromLines,
  },
  json: {
    make: ({ below, pick }) => [below(1e4), { author: pick(SURNAMES), page: below(20) }],
    parse: (inputs) => inputs.map((input) => JSON.stringify(input)),
  },
  token: {
    make: ({ text }) => `Bearer eyJhbGciOiJIUzI1NiJ9.${text(BASE64URL, 96)}.${text(BASE64URL, 43)}`,
    parse: (inputs) => fromJson(inputs).map((header) => header.slice('Bearer '.length)),
  },
};

/** Returns a function that makes the next `count` keys for a cache of `size` entries. */
export function keysOf(kind, size) {
  const random = seeded(20261227);
  const below = (count) => Math.floor(random() * count);
  const pick = (items) => items[below(items.length)];
  const text = (alphabet, length) => Array.from({ length }, () => pick(alphabet)).join('');
  const { make, parse } = KINDS[kind];
  const inputs = Array.from({ length: UNIVERSE * size }, () => make({ below, pick, text }));
  const draw = zipf(inputs.length, SKEW, random);
  return (count) => {
    const drawn = [];
    while (drawn.length < count) drawn.push(inputs[draw()]);
    return parse(drawn);
  };
}
