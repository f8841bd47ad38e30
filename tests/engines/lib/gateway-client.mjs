/** A gateway to an engine, and a client that says its commands byte by byte. */
import { randomBytes } from 'node:crypto';

import { Client } from '../../lib/cluster/node-clients.mjs';
import { Push } from '../../lib/cluster/resp.mjs';
import { PATIENCE } from '../../lib/servers/gateway.mjs';
import { Native } from '../../lib/servers/native.mjs';
import { until } from '../../lib/wait.mjs';

/** Starts a gateway to an engine, or to that of `env`; ends it after the test. */
export async function gateway(t, engine, { flags = [], env = {} } = {}) {
  const at = engine === undefined ? [] : ['--engine', engine];
  const native = await Native.start({ flags: [...at, ...flags], env: { ...PATIENCE, ...env } });
  t.after(() => native.end());
  return native;
}

/** The address of a server. */
export const url = (port) => `redis://127.0.0.1:${port}`;

/** A WebSocket to a gateway: strings are bytes, read as latin1. */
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

/** Returns all pushes so far, each name, key, version and number. */
export function pushed(client) {
  sort(client);
  return client.pushes.map(({ values }) => values);
}

/** Moves what is at hand and was not asked for. */
function sort(client) {
  client.pushes.push(...client.heard.filter((value) => value instanceof Push));
  client.heard = client.heard.filter((value) => !(value instanceof Push));
}

/** Returns a value behind a header: bytes, the version, and both as they are read. */
export function wrapped(value, flags = 0) {
  const version = randomBytes(16);
  const bytes = Buffer.concat([Buffer.from([0xff, 1, flags, 0]), version, Buffer.from(value)]);
  return { bytes, version, read: bytes.toString('latin1') };
}

/** Waits until a gateway reaches its engine. */
export function reached(native) {
  return until('it reaches the engine', async () => (await native.fetch('/healthz')).ok);
}

/** Returns the map of an array of names and values. */
export function mapOf(values) {
  const pairs = Array.from({ length: values.length / 2 }, (_, at) => [
    values[2 * at],
    values[2 * at + 1],
  ]);
  return Object.fromEntries(pairs);
}
