/** Visits of the shop in tests/lib/shop/shop.mjs. */
import assert from 'node:assert/strict';

import { until } from '../../lib/wait.mjs';

const VISITORS = 10;

/** Sends `count` requests, of which each hundredth is a write. */
export function visit(shop, count) {
  const visitor = async () => {
    for (let sent = 0; sent < count / VISITORS; sent++) await shop.visit();
  };
  return Promise.all(Array.from({ length: VISITORS }, visitor));
}

/** Resolves when the cache alone gives all answers, and none is outdated. */
export async function untilCached(shop) {
  await shop.untilAll('/health');
  await until('all answers are current hits', async () => {
    const before = await shop.counts();
    const answers = await shop.readAll();
    assert.ifError(shop.answers.find(({ error }) => error)?.error);
    const isCurrent = !answers.some((answer) => shop.isOutdated(answer, 0));
    return isCurrent && (await shop.counts()).queries === before.queries;
  });
}
