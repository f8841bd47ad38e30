/** Starts gateways, and sends raw commands to them over a WebSocket. */
import { randomBytes } from 'node:crypto';

import { Client } from '../../lib/cluster/node-clients.mjs';
import { Push } from '../../lib/cluster/resp.mjs';
import { PATIENCE } from '../../lib/servers/gateway.mjs';
import { Native } from '../../lib/servers/native.mjs';
import { until } from '../../lib/wait.mjs';

/** Starts a gateway to `engine`, or to the engine in `env`. It stops when the test ends. */
export async function gateway(t, engine, { flags = [], env = {} } = {}) {
  const at = engine === undefined ? [] : ['--engine', engine];
  const native = await Native.start({ flags: [...at, ...flags], env: { ...PATIENCE, ...env } });
  t.after(() => native.end());
  return native;
}

/** Returns the URL of a local Redis server. */
export const url = (port) => `redis://127.0.0.1:${port}`;

/**
 * Opens a WebSocket to a gateway. Strings in replies are decoded as latin1, to keep their bytes.
 */
export async function open(t, native, options = {}) {
  const textOf = (text) => Buffer.from(text).toString('latin1');
  const client = await Client.open(`${native.ws}/`, { textOf, ...options });
  t.after(() => client.socket.terminate());
  return Object.assign(client, { pushes: [] });
}

/** Resolves with the answers to commands; pushes between them go to `client.pushes`. */
export async function all(client, ...list) {
  sort(client);
  for (const words of list) {
    client.send(...words.map((word) => (word instanceof Uint8Array ? word : String(word))));
  }
  const answers = [];
  while (answers.length < list.length) {
    const [value] = await client.take(1);
    (value instanceof Push ? client.pushes : answers).push(value);
  }
  return answers;
}

/** Resolves with the answer to one command. */
export async function one(client, ...words) {
  return (await all(client, words))[0];
}

/** Returns all pushes so far, each as `[name, key, version, number]`. */
export function pushed(client) {
  sort(client);
  return client.pushes.map(({ values }) => values);
}

/** Moves the push messages that have arrived from `client.heard` to `client.pushes`. */
function sort(client) {
  client.pushes.push(...client.heard.filter((value) => value instanceof Push));
  client.heard = client.heard.filter((value) => !(value instanceof Push));
}

/** Adds the header of a stored entry to a value. `read` is `bytes` as it appears in a reply. */
export function wrapped(value, flags = 0) {
  const version = randomBytes(16);
  const bytes = Buffer.concat([Buffer.from([0xff, 1, flags, 0]), version, Buffer.from(value)]);
  return { bytes, version, read: bytes.toString('latin1') };
}

/** Waits until a gateway reaches its engine. */
export function reached(native) {
  return until('it reaches the engine', async () => (await native.fetch('/healthz')).ok);
}

/** Turns a flat array of names and values into an object. */
export function mapOf(values) {
  const pairs = Array.from({ length: values.length / 2 }, (_, at) => [
    values[2 * at],
    values[2 * at + 1],
  ]);
  return Object.fromEntries(pairs);
}
