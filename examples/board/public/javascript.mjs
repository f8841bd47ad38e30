/** The JavaScript page. It connects directly to the nodes over WebSocket. */

import { DistributedCache } from 'tidecache/cluster';

import { showNote } from './note.mjs';

const cache = new DistributedCache({
  nodes: await (await fetch('/nodes')).json(),
  async tokenFor({ id }) {
    const response = await fetch(`/tickets/${id}`, { method: 'POST' });
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  },
});

showNote({
  read: () => cache.get('note'),
  write: (text) => cache.set('note', { text, author: 'the JavaScript page' }),
});
