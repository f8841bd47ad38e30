/** The server of the playground, as `cargo xtask demo` starts it, on a free port. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

/** Resolves with the server's process and the address of the page. */
export async function startServer() {
  const script = fileURLToPath(new URL('../../xtask/js/serve.mjs', import.meta.url));
  const server = spawn(process.execPath, [script, '0'], { stdio: ['ignore', 'pipe', 'inherit'] });
  const [line] = await once(createInterface(server.stdout), 'line');
  const [url] = /http:\/\/\S+/.exec(line);
  return { server, url };
}
