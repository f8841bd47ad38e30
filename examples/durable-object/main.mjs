/** Runs worker.mjs twice in workerd, on one Durable Object, and prints what the two share. */
import { startWorkers } from './workers.mjs';

const workers = await startWorkers(new URL('worker.mjs', import.meta.url));
const queriesOf = async (requests) => {
  const ask = async (_, at) => (await (await workers.fetch(at % 2, '/tea')).json()).query;
  return new Set(await Promise.all(Array.from({ length: requests }, ask)));
};

try {
  const first = await queriesOf(20);
  console.log(`20 concurrent requests to two isolates have run ${first.size} query`);
  await workers.fetch(0, '/tea', { method: 'POST' });
  const later = [...(await queriesOf(20))].filter((query) => !first.has(query));
  console.log(`after one of them has invalidated the tag, ${later.length} more`);
} finally {
  await workers.close();
}
