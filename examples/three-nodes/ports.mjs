/**
 * Ports for servers that have to be told theirs: those that name one another, or that are killed
 * and return. In production each server has a fixed port.
 *
 * A port that the system has given and taken back may be somebody else's a moment later. These lie
 * below the range that systems give from, and are reserved for this process as long as it lives: it
 * holds the UDP port of the same number, which no server here uses.
 */
import dgram from 'node:dgram';
import { once } from 'node:events';
import net from 'node:net';
import process from 'node:process';

const FIRST = 12_000;
const COUNT = 10_000;
/** The members of a Redis cluster speak with each other this far above their port. */
const BUS = 10_000;

let next = (process.pid * 31) % COUNT;

/** Returns `count` ports on which, and 10,000 above which, nobody listens. */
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

/** Returns whether no other process holds the port. */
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

/** Returns whether a socket listens; `once` rejects with what it emits as its error. */
function begins(socket) {
  return once(socket, 'listening').then(
    () => true,
    () => false,
  );
}
