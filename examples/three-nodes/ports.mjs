/**
 * Reserves ports for servers that need a fixed one, because they refer to each other, or are killed
 * and restarted. In production, each server has a fixed port.
 *
 * Once an ephemeral port is released, another process may take it at any time. These ports are
 * below the ephemeral range. Each stays reserved until this process exits, because the process
 * binds the UDP port with the same number, which no server here uses.
 */
import dgram from 'node:dgram';
import { once } from 'node:events';
import net from 'node:net';
import process from 'node:process';

const FIRST = 12_000;
const COUNT = 10_000;
/** The offset of the Redis cluster bus port from a server's client port. */
const BUS = 10_000;

let next = (process.pid * 31) % COUNT;

/** Reserves `count` free ports. For each one, the port 10,000 above it is also free. */
export async function reservePorts(count) {
  const ports = [];
  for (let tries = 0; ports.length < count; tries++) {
    if (tries === COUNT) throw new Error(`no ${count} ports are free`);
    const port = FIRST + next;
    next = (next + 1) % COUNT;
    if ((await hold(port)) && (await isFree(port)) && (await isFree(port + BUS))) ports.push(port);
  }
  return ports;
}

/** Tries to reserve a port by binding it for UDP. Returns false if another process has it. */
async function hold(port) {
  const socket = dgram.createSocket({ type: 'udp4', reuseAddr: false });
  socket.bind({ port, address: '127.0.0.1', exclusive: true });
  const isHeld = await begins(socket);
  if (isHeld) socket.unref();
  else socket.close();
  return isHeld;
}

async function isFree(port) {
  const server = net.createServer().listen(port, '127.0.0.1');
  const free = await begins(server);
  if (free) await once(server.close(), 'close');
  return free;
}

/** Resolves with whether the socket starts listening. `once` rejects on an `error` event. */
function begins(socket) {
  return once(socket, 'listening').then(
    () => true,
    () => false,
  );
}
