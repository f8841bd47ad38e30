/** Shows what the server of src/server.rs answers. This page knows no node. */
import { showNote } from './note.mjs';

async function ask(options) {
  const response = await fetch('/note', options);
  if (!response.ok) throw new Error(await response.text());
  return response;
}

showNote({
  read: async () => (await ask()).json(),
  write: (text) => ask({ method: 'PUT', body: text }),
});
