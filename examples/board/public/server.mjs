/** Reads and writes the note through the axum server (src/server.rs), not through the nodes. */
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
