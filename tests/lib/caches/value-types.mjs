/** Classes as ORMs have them, their `types`, and the values of tests/golden/typed-values.json. */
import { readFileSync } from 'node:fs';

export class Decimal {
  constructor(text) {
    this.text = text;
  }
}

export class User {
  constructor(fields) {
    Object.assign(this, fields);
  }
}

export const TYPES = {
  Decimal: {
    is: (value) => value instanceof Decimal,
    encode: ({ text }) => text,
    decode: (text) => new Decimal(text),
  },
  User: {
    is: (value) => value instanceof User,
    encode: (user) => ({ ...user }),
    decode: (fields) => new User(fields),
  },
  Buffer: {
    is: Buffer.isBuffer,
    encode: (bytes) => bytes.toString('base64'),
    decode: (text) => Buffer.from(text, 'base64'),
  },
};

const VALUES = {
  'a Decimal': new Decimal('19.90'),
  'a Decimal in a row': { price: new Decimal('19.90') },
  'a Buffer in a row': { avatar: Buffer.from([1, 2, 3]) },
  'an entity': new User({ id: 7, name: 'Ada' }),
};

/** The examples as `{ about, text, value }`. */
export const EXAMPLES = JSON.parse(
  readFileSync(new URL('../../golden/typed-values.json', import.meta.url), 'utf8'),
).map((example) => ({ ...example, value: VALUES[example.about] }));
