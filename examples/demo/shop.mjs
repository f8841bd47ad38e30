/**
 * Generates one day of page requests to a web shop.
 *
 * Two thirds of the visits go to the catalogue, with a Zipf distribution. The rest go to the
 * offers, a window of pages that slides by one page every twenty seconds, so the morning's popular
 * offers are no longer requested in the evening. Visits are rare at night. The seed is fixed, so
 * every run shows the same day.
 */
import { seeded, zipf } from './random.mjs';
import { number } from './trace.mjs';

const VISITS = 250_000;
const CATALOGUE = 12_000;
const OFFERS = 400;
const OFFER_MS = 20_000;
const HOUR_MS = 3_600_000;
/** The relative traffic of each hour, starting at midnight. */
const BUSY = [3, 2, 1, 1, 1, 2, 4, 7, 9, 10, 10, 11, 12, 11, 10, 10, 11, 13, 15, 17, 18, 15, 10, 6];

/** Returns the day as `{ title, ids, names }`. */
export function generateShopDay() {
  const random = seeded(20261122);
  const products = zipf(CATALOGUE, 0.9, random);
  const offers = zipf(OFFERS, 0.8, random);
  const times = generateTimes(random);
  const requests = times.map((time) =>
    random() < 2 / 3
      ? `/product/${products() + 1}`
      : `/offer/${Math.floor(time / OFFER_MS) + offers() + 1}`,
  );
  return { title: 'a generated day of a web shop', ...number(requests) };
}

function generateTimes(random) {
  const total = BUSY.reduce((sum, part) => sum + part);
  const times = BUSY.flatMap((part, hour) =>
    Array.from({ length: Math.round((VISITS * part) / total) }, () => (hour + random()) * HOUR_MS),
  );
  return times.sort((a, b) => a - b);
}
