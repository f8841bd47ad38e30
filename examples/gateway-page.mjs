/** A page that shares the example's cache through a gateway: it shows entries and stores a note. */
import { DistributedCache } from 'tidecache/cluster';
import { TTLCache } from 'tidecache';
import { redisEngine } from 'tidecache/redis';

const { url } = await (await fetch('settings.json')).json();
const near = new TTLCache({ maxSize: 100 });
const cache = new DistributedCache({ engine: redisEngine({ url }), near, timeout: '1m' });
const show = (id, text) => {
  document.getElementById(id).textContent = text;
};

/**
 * Updates the page. Entries stay in the near cache until a client changes them, so only then is the
 * gateway queried.
 */
async function refresh() {
  const read = (key) => cache.get(key, undefined, { consistency: 'one' });
  const [clock, note] = [await read('clock'), await read('note')];
  show('clock', clock?.toISOString() ?? 'not yet');
  show('stored', note ?? 'nothing');
  show('server', cache.nodes.map(({ id, state }) => `${id} ${state}`).join(', '));
}

document.querySelector('form').addEventListener('submit', async (event) => {
  event.preventDefault();
  await cache.set('note', document.getElementById('note').value, '1h');
  await refresh();
});

await cache.connect();
for (;;) {
  await refresh().catch((error) => show('server', error.message));
  await new Promise((resolve) => setTimeout(resolve, 250));
}
