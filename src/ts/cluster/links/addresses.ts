/** Reads the addresses of nodes. */

import { describe, kindOf, outOfRange, wrongType } from '../../base/errors.js';
import { readInteger } from '../../base/inputs.js';
import { checkNames, readString } from '../../base/options.js';
import { isA, type WebSocketConstructor } from '../../base/platform.js';
import { NODES_MAX, ID_BYTES_MAX } from '../../wasm/numbers/links.js';
import type { NodeAddress, NodeOptions, PortLike, Transport } from './types.js';

/** The address of a node, and the transport that reaches it. */
export type Endpoint =
  | { readonly kind: 'websocket'; readonly url: string; readonly WebSocket: WebSocketConstructor }
  | { readonly kind: 'fetch'; readonly url: string }
  | { readonly kind: 'port'; readonly port: PortLike }
  | { readonly kind: 'transport'; readonly transport: Transport };

/** The checked options of a node. */
export interface ClusterMember {
  readonly id: string;
  /** The URL as it was passed; empty for a port or transport. */
  readonly address: string;
  readonly weight: number;
  readonly zone: string;
  readonly endpoint: Endpoint;
}

const WEIGHT_MAX = 65_535;

/**
 * Returns the nodes in their order.
 * @param findSocket called once if any address is for a WebSocket
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: an address of no known kind, or without an id.
 * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: none, too many, an id twice, a bad weight.
 */
export function readNodes(
  nodes: readonly (NodeAddress | NodeOptions)[],
  findSocket: () => WebSocketConstructor | undefined,
): ClusterMember[] {
  const given: unknown = nodes;
  if (!Array.isArray(given)) {
    throw wrongType(`nodes is ${kindOf(nodes)}; pass an array such as [['localhost', 5000]]`);
  }
  if (nodes.length < 1 || nodes.length > NODES_MAX) {
    throw outOfRange(`nodes has ${nodes.length} entries; pass 1 to ${NODES_MAX}`);
  }
  let found: [WebSocketConstructor | undefined] | undefined;
  const members = nodes.map((node) => readNode(node, () => (found ??= [findSocket()])[0]));
  const twice = members.find(({ id }, at) => members.findIndex((one) => one.id === id) < at);
  if (twice !== undefined) {
    throw outOfRange(`two nodes have the id ${describe(twice.id)}; each needs one of its own`);
  }
  return members;
}

function readNode(
  node: NodeAddress | NodeOptions,
  findSocket: () => WebSocketConstructor | undefined,
): ClusterMember {
  const options = isOptions(node) ? node : { address: node };
  checkNames(options, ['address', 'id', 'weight', 'zone']);
  const { address, weight = 1, zone = '' } = options;
  const { endpoint, id: own, url = '' } = readAddress(address, findSocket);
  const id = options.id === undefined ? own : options.id;
  if (id === undefined) {
    throw wrongType(
      "a port, worker or transport needs an id, the same in every client: { address, id: 'a' }",
    );
  }
  readInteger(weight, 'weight', 1, WEIGHT_MAX);
  return { id: readId(id), address: url, weight, zone: readString(zone, 'zone'), endpoint };
}

function isOptions(node: NodeAddress | NodeOptions): node is NodeOptions {
  return typeof node === 'object' && node !== null && 'address' in node;
}

function readAddress(
  address: NodeAddress,
  findSocket: () => WebSocketConstructor | undefined,
): { endpoint: Endpoint; id: string | undefined; url?: string } {
  if (typeof address === 'string' || isA(address, 'URL')) {
    return readUrl(String(address), findSocket);
  }
  if (Array.isArray(address)) {
    return readUrl(urlOf(address), findSocket);
  }
  if (hasMethods(address, 'request')) {
    return { endpoint: { kind: 'transport', transport: address as Transport }, id: undefined };
  }
  if (hasMethods(address, 'postMessage')) {
    return { endpoint: { kind: 'port', port: address as PortLike }, id: undefined };
  }
  throw wrongType(
    `${kindOf(address)} is not an address; pass [host, port], a ws:, wss:, http: or https: ` +
      'URL, a MessagePort or Worker, or an object with request()',
  );
}

/** Whether a value is an object with these methods. */
export function hasMethods(value: unknown, ...names: readonly string[]): boolean {
  const has = (name: string) => typeof (value as Record<string, unknown>)[name] === 'function';
  return typeof value === 'object' && value !== null && names.every(has);
}

/** Returns the checked id of a node. */
export function readId(id: string): string {
  const bytes = new TextEncoder().encode(readString(id, 'id')).length;
  if (bytes < 1 || bytes > ID_BYTES_MAX) {
    throw outOfRange(`the id ${describe(id)} has ${bytes} bytes; pass 1 to ${ID_BYTES_MAX}`);
  }
  return id;
}

/** Returns the checked number of an epoch. */
export function readEpoch(epoch: number): number {
  return readInteger(epoch, 'epoch', 1, Number.MAX_SAFE_INTEGER);
}

/** Formats a host for a URL: an IPv6 address gets brackets. */
export function bracketed(host: string): string {
  return host.includes(':') && !host.startsWith('[') ? `[${host}]` : host;
}

function urlOf(address: readonly unknown[]): string {
  const [host, port] = address;
  if (address.length !== 2 || typeof host !== 'string' || typeof port !== 'number') {
    throw wrongType("an array address must be [host, port], such as ['localhost', 5000]");
  }
  return `ws://${bracketed(host)}:${readInteger(port, 'a port', 1, 65_535)}`;
}

const PORTS: Readonly<Record<string, string>> = {
  'ws:': '80',
  'http:': '80',
  'wss:': '443',
  'https:': '443',
};

function readUrl(
  text: string,
  findSocket: () => WebSocketConstructor | undefined,
): { endpoint: Endpoint; id: string; url: string } {
  const wanted = '[host, port], or a ws:, wss:, http: or https: URL (for Redis, use redisEngine)';
  const url = parseUrl(text, 'an address', wanted);
  const path = url.pathname.replace(/\/+$/, '');
  const id = `${url.hostname}:${url.port || PORTS[url.protocol]!}${path}`;
  const WebSocket = url.protocol.startsWith('ws') ? findSocket() : undefined;
  if (WebSocket !== undefined) {
    return { endpoint: { kind: 'websocket', url: socketUrl(url), WebSocket }, id, url: text };
  }
  // The node also answers HTTP, which is slower and cannot push changes to a near cache.
  const protocol = /^(?:wss|https):$/.test(url.protocol) ? 'https:' : 'http:';
  return { endpoint: { kind: 'fetch', url: `${protocol}//${url.host}${path}` }, id, url: text };
}

/**
 * Returns the URL for a WebSocket. It ends with a slash if the passed path does. A proxy may route
 * only one of `/cache/` and `/cache`, so links try such a URL without the slash if it fails.
 */
export function socketUrl({ protocol, host, pathname }: URL): string {
  const path = pathname.replace(/\/+$/, '/');
  return `${protocol}//${host}${path === '/' ? '' : path}`;
}

/** Parses the URL of a node or gateway. No message shows it, because it may hold a secret. */
export function parseUrl(text: string, name: string, wanted: string): URL {
  let url: URL;
  try {
    url = new URL(text);
  } catch {
    throw wrongType(`${name} is not a valid URL; pass ${wanted}`);
  }
  if (!(url.protocol in PORTS)) {
    throw wrongType(`${name} begins with ${url.protocol}; pass ${wanted}`);
  }
  if (url.username !== '' || url.password !== '' || url.search !== '' || url.hash !== '') {
    throw wrongType(`${name} has a user, a query or a fragment; pass a secret as the option token`);
  }
  return url;
}
