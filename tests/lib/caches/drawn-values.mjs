/** Seeded values of every kind that a codec meets, with shared objects and cycles. */
import { runInNewContext } from 'node:vm';

/** A class whose data is any value. */
export class Box {
  constructor(inside) {
    this.inside = inside;
  }
}

/** The option `types` for {@link Box}. */
export const BOX_TYPES = {
  Box: { is: (it) => it instanceof Box, encode: (it) => it.inside, decode: (it) => new Box(it) },
};

class Day extends Date {
  toISOString() {
    return '2020-02-02';
  }
}

const NAMES = [
  ...['id', '', '0', '7', '007', '1000', '4294967294', '4294967295', 'é', 'a","b', 'a', 'b'],
  ...['toJSON', 'then', 'constructor', 'toString', 'length', '\ud800'],
];
const PRIMITIVES = [
  ...[
    '',
    'Box',
    '12',
    '<a>"\\\n',
    '\ud800',
    '\udc00\ud800',
    '東🙂',
    '\ufeff',
    '\u2028',
    '__proto__',
  ],
  ...[null, undefined, true, false, 0, -0, -1, 7, 8, 0.1, 1e21, 5e-324, NaN, Infinity, -Infinity],
  ...[2 ** 27 - 1, 2 ** 27, 2 ** 32, 2 ** 53, 0n, 12n, 1n - 10n ** 39n, 10n ** 39n - 1n],
];
/** Values that only devalue can encode, that it rejects, or that are easily mistaken for either. */
const UNUSUAL = [
  ...[10n ** 39n, -(10n ** 39n), 1n << 40_000n, Object(1), new Float32Array(2), new ArrayBuffer(1)],
  ...[Object.assign([], { 2: 1 }), new URL('https://example.com'), /a/, Symbol('a'), () => 1],
  ...[{ [Symbol('a')]: 1 }, JSON.parse('{"__proto__":{}}'), { then() {} }, new Error('secret')],
  ...[Promise.resolve(), Object.assign([], { then() {} }), new Day(0), new Box(1)],
  ...[new Uint8Array(new SharedArrayBuffer(1)), Object.assign([1], { more: 2 }), new Proxy({}, {})],
  ...['Date', 'Map', 'Set', 'Array', 'Uint8Array'].map((tag) => ({ [Symbol.toStringTag]: tag })),
  ...[new (class extends Map {})([[1, 2]]), runInNewContext('[{ a: new Date(1) }, new Set([1])]')],
  Object.defineProperty({}, 'a', { enumerable: true, get: () => JSON.parse('') }),
];

/** All primitive and unusual values, for exhaustive tests, since random draws miss some. */
export const ITEMS = [...PRIMITIVES, ...UNUSUAL];

/** Returns an array, and whether it needs {@link BOX_TYPES}. */
export function drawValue(random) {
  const some = (most) => Array.from({ length: random.below(most + 1) }, (_, at) => at);
  const [isOdd, isTyped] = [random.happens(0.25), random.happens(0.5)];
  const namesOf = (share) => NAMES.filter(() => random.happens(share));
  const shapes = [namesOf(0.1), namesOf(0.3), namesOf(0.3).reverse(), namesOf(0.97)];
  const objects = [];
  const filled = (object, names = [], add = (name) => (object[name] = item())) => {
    objects.push(object);
    names.forEach((name) => add(name, object));
    return object;
  };
  const leaves = [
    () => random.pick(isOdd && random.happens(0.15) ? UNUSUAL : PRIMITIVES),
    () => random.below(2 ** (1 + random.below(30))) / random.pick([1, 1, -100, 7]),
    () => filled(new Date((random.below(2e9) - 1e9) * random.pick([1, 4001, 8_640_000, NaN]))),
    () => filled(Uint8Array.from(some(20), () => random.below(256)).subarray(random.below(3))),
    () => random.pick(objects),
  ];
  const all = [
    ...leaves,
    () => filled(random.happens(0.2) ? Object.create(null) : {}, random.pick(shapes)),
    () => filled([], some(9)),
    () => filled(new Set(), some(3), (_, set) => set.add(item())),
    () => filled(new Map(), some(3), (_, map) => map.set(item(), item())),
    () => filled(isTyped ? new Box() : {}, ['inside']),
  ];
  const item = () => random.pick(objects.length > 30 ? leaves : all)();
  return { value: filled([], some(12)), isTyped };
}
