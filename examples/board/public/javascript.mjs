/** The page in JavaScript. It talks to the nodes itself, by WebSocket. */

import { DistributedCache } from 'tidecache/cluster';

import { showNote } from './note.mjs';

const { nodes, token } = await (await fetch('/cluster')).json();
const cache = new DistributedCache({ nodes, token });

showNote({
  read: () => cache.get('note'),
  write: (text) => cache.set('note', { text, author: 'the JavaScript page' }),
});
