/** The test data: keys and values of every kind. Tests create them again to compare them. */

/** A TTL of a hundred years, and a timestamp before it ends. */
export const LONG = '36500d';
export const FAR = Date.UTC(2126, 0);

/** An entry whose key has a lone surrogate, for stores that accept any string as a key. */
export const LONE = ['\udc00key', 'half a pair'];

/** Returns the entries that are stored without expiry. */
export function values() {
  const shared = { same: true };
  const cycle = { name: 'cycle' };
  cycle.self = cycle;
  const sparse = [1, 2, 3];
  delete sparse[1];
  return new Map([
    ['text', 'Grüße, 世界 🌊'],
    ['empty', ''],
    ['lone', 'a\ud800b'],
    ['bom', '\ufefftext'],
    ['lines', 'a\r\nb\0c'],
    ['number', 1.5],
    ['minus zero', -0],
    ['nan', NaN],
    ['infinity', -Infinity],
    ['null', null],
    ['true', true],
    ['bigint', -(2n ** 80n)],
    ['long bigint', 7n ** 20_000n],
    ['date', new Date(Date.UTC(2026, 11, 23))],
    ['url', new URL('https://a.example/b?c=d#e')],
    [
      'map',
      new Map([
        ['k', new Set([1n, 'x'])],
        [{ a: 1 }, null],
      ]),
    ],
    ['object', { a: [1, { b: undefined }], '': 0, ключ: 'x' }],
    ['shared', [shared, shared]],
    ['cycle', cycle],
    ['sparse', sparse],
    ['array', Array.from({ length: 1_000 }, (_, at) => at)],
    ['bytes', Uint8Array.from({ length: 256 }, (_, at) => at)],
    ['no bytes', new Uint8Array()],
    ['buffer', Uint8Array.from([1, 2, 3]).buffer],
    ['i8', Int8Array.of(-1, 1)],
    ['u8c', Uint8ClampedArray.of(255)],
    ['i16', Int16Array.of(-300)],
    ['u16', Uint16Array.of(60_000)],
    ['i32', Int32Array.of(-70_000)],
    ['u32', Uint32Array.of(4e9)],
    ['f32', Float32Array.of(0.5)],
    ['f64', Float64Array.of(Math.PI)],
    ['i64', BigInt64Array.of(-5n)],
    ['u64', BigUint64Array.of(2n ** 63n)],
    ['view', new DataView(Uint8Array.of(9, 8, 7).buffer)],
    ['view inside', { view: new Uint8Array([1, 2, 3, 4]).subarray(1, 3) }],
    ['', 'the empty key'],
    ['__proto__', 'a key like others'],
    ['\0zero', 'begins with U+0000'],
    ['name:key', 'looks like a namespace'],
  ]);
}

/** Returns the entries that bytes mode can store, including the one with a lone surrogate key. */
export function texts() {
  const isKept = (value) => typeof value === 'string' || value instanceof Uint8Array;
  return [...values(), LONE].filter(([, value]) => isKept(value));
}

/** Returns `Buffer`s, which must be read back as `Buffer`s, and views of a part of a buffer. */
export function buffers() {
  const memory = Uint8Array.from({ length: 64 }, (_, at) => at).buffer;
  const twice = Buffer.from('twice');
  return new Map([
    ['buffer', Buffer.from('Grüße')],
    ['empty buffer', Buffer.alloc(0)],
    ['part of a buffer', Buffer.from('0123456789').subarray(3, 7)],
    ['inside', { body: Buffer.of(0, 255), list: [Buffer.from('a')], plain: Uint8Array.of(1) }],
    ['in a map', new Map([['k', Buffer.from('v')]])],
    ['twice', [twice, twice]],
    ['part as bytes', new Uint8Array(memory, 5, 4)],
    ['part as i16', new Int16Array(memory, 2, 3)],
    ['part as f64', new Float64Array(memory, 8, 2)],
    ['part as a view', new DataView(memory, 1, 3)],
    // The format marks a Buffer by writing its key in UTF-16. These keys have or need that anyway.
    ['', Buffer.from('the empty key')],
    ['ключ 🌊', Buffer.from('a key that is no ASCII')],
    [LONE[0], Uint8Array.of(2)],
  ]);
}

/** Returns entries for `jsonCodec`. */
export function jsonValues() {
  return new Map([
    ['json:object', { name: 'Ada', tags: ['a', 'ü'], nested: { none: null, yes: true } }],
    ['json:text', 'say "Grüße"\n🌊'],
    ['json:digits', '42'],
    ['json:number', -1.5e-7],
    ['json:null', null],
    ['json:false', false],
    ['json:list', []],
  ]);
}
