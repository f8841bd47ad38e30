/** Shifts `Date` by `CLOCK_SHIFT_MS`. It must be loaded before any other module. */
import process from 'node:process';

const shift = Number(process.env.CLOCK_SHIFT_MS);
const { now } = Date;

globalThis.Date = class extends Date {
  constructor(...given) {
    super(...(given.length === 0 ? [now() + shift] : given));
  }

  static now() {
    return now() + shift;
  }
};
