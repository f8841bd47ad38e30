/** The values of a plan. Each stands for an id, which also decides its weight. */
export class Values {
  #has;
  /** The text or bytes of each id, in bytes mode. */
  #encoded = new Map();

  constructor(has) {
    this.#has = has;
    if (has.bytes) this.unit = has.large ? 6_000 : 20;
    else this.unit = has.fractions ? 0.1 : 1;
  }

  encode(id) {
    const { bytes, objects } = this.#has;
    if (!bytes) return objects ? { id } : id;
    if (!this.#encoded.has(id)) {
      const text = `${id};`.padEnd(this.weightOf(id), String(id));
      this.#encoded.set(id, objects ? Buffer.from(text) : text);
    }
    return this.#encoded.get(id);
  }

  /** Returns the id of a value: `undefined` for a miss, and `NaN` if its bytes are damaged. */
  decode(value) {
    const { bytes, objects } = this.#has;
    if (value === undefined || !bytes) return objects ? value?.id : value;
    const id = parseInt(objects ? String.fromCharCode.apply(null, value.slice(0, 16)) : value);
    const original = this.#encoded.get(id);
    const isIntact = objects ? original?.equals(value) : original === value;
    return isIntact ? id : NaN;
  }

  /** Some values weigh nothing, and some are too heavy for a small cache. */
  weightOf(id) {
    return (id % 23 === 0 ? 20 : id % 7) * this.unit;
  }

  /** Returns bounds of the total weight of `[name, entry]` pairs. */
  totalWeight(pairs) {
    const total = { least: 0, most: 0 };
    for (const [name, { id }] of pairs) {
      if (this.#has.bytes) {
        const weight = 8 + name.length + this.encode(id).length;
        total.least += weight;
        // The keys of a namespace have a hidden prefix.
        total.most += weight + (name.includes(':') ? 40 : 0);
      } else if (this.#has.weigh) {
        total.least += this.weightOf(id);
        total.most += this.weightOf(id) + (this.#has.fractions ? 1e-9 : 0);
      }
    }
    return total;
  }
}
