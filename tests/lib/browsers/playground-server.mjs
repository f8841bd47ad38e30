/** The server of the playground, as `cargo xtask demo` starts it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

import { reservePorts } from '../ports.mjs';

/** Resolves with the server's process and the address of the page. */
export async function startServer(port) {
  port ??= (await reservePorts(1))[0];
  const script = fileURLToPath(new URL('../../../xtask/js/serve.mjs', import.meta.url));
  const server = spawn(process.execPath, [script, String(port)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [line] = await once(createInterface(server.stdout), 'line');
  const [url] = /http:\/\/\S+/.exec(line);
  return { server, url };
}
