/**
 * `redisNode`: one server of Redis or Valkey as a node of a cluster of ours.
 *
 * A frame is answered by a script (`node-script.ts`) on the program's connection. What has no
 * answer when the connection is lost is given up at once, whatever the library does with it: it may
 * act later, as a message that is late on any link.
 */

import { describe, kindOf, wrongType } from '../../../base/errors.js';
import { readInteger } from '../../../base/inputs.js';
import { checkNames } from '../../../base/options.js';
import type { Duration } from '../../../base/types.js';
import { abortable } from '../../../base/waiting.js';
import type { NodeOptions, Transport } from '../../links/types.js';
import { joinBytes } from '../../links/wire.js';
import { readSpan, TTL_MS_MAX } from '../../node/options.js';
import { ioredisLink, type IoredisClient } from './ioredis.js';
import { messageOf, type Argument, type Emitter, type RedisLink } from './link.js';
import { clientLink, type NodeRedisClient } from './node-redis.js';
import { cellsFor, REGISTER } from './node-script.js';
import { RedisScript } from './scripts.js';

/** The options of a server. For one epoch it keeps those of its first client. */
export interface RedisNodeOptions {
  /**
   * The program's client of this server: of node-redis from 5 (`createClient`), ioredis or iovalkey
   * (`new Redis`). It is connected unless it is, and stays open.
   */
  readonly client: object;
  /** What placement hashes, the same in every client. @defaultValue host and port of the client */
  readonly id?: string;
  /** Its share of the keys beside others': a whole number, 1 to 65,535. @defaultValue `1` */
  readonly weight?: number;
  /** Nodes of a zone may fail together; replicas go to different zones. @defaultValue none */
  readonly zone?: string;
  /** The prefix of all keys. @defaultValue `'tidecache-node:'` */
  readonly prefix?: string;
  /** Keys whose versions it remembers; at most twice as many. @defaultValue `262_144` */
  readonly maxEntries?: number;
  /** The longest life of an entry, `Infinity` excluded. @defaultValue `'24h'` */
  readonly maxTtl?: Duration;
  /** The longest `timeout` that clients may use. @defaultValue `'5s'` */
  readonly maxTimeout?: Duration;
  /** How far two clocks of the cluster may be apart, at most a minute. @defaultValue `'500ms'` */
  readonly maxDrift?: Duration;
}

const NAMES: readonly (keyof RedisNodeOptions)[] = [
  'client',
  'id',
  'weight',
  'zone',
  'prefix',
  'maxEntries',
  'maxTtl',
  'maxTimeout',
  'maxDrift',
];

/** So many commands are answered in one run, during which the server does nothing else. */
const RUN_COMMANDS_MAX = 128;

/** Errors of the server's that say what became of the commands; with others it has no answer. */
const REPLIES = /^(?:NOAUTH|NOPERM|WRONGPASS|OOM|BUSY|READONLY|WRONGTYPE|CROSSSLOT|ERR)\b/;

/**
 * Returns a node for `DistributedCache({ nodes })`: one server of Redis (6.0 or newer) or Valkey,
 * by itself, that holds versioned entries as a node of ours does. Nothing is connected yet.
 *
 * ```ts
 * const nodes = ['a', 'b', 'c'].map((name) =>
 *   redisNode({ client: createClient({ url: `redis://${name}.example.com` }) }),
 * );
 * const cache = new DistributedCache({ nodes });
 * ```
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: an option is not what it should be.
 * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: out of range.
 */
export function redisNode(options: RedisNodeOptions): NodeOptions {
  checkNames(Object(options) as RedisNodeOptions, NAMES);
  const { client, prefix = 'tidecache-node:', maxEntries = 262_144 } = options;
  const { maxTtl = '24h', maxTimeout = '5s', maxDrift = '500ms', weight, zone } = options;
  if (typeof prefix !== 'string' || prefix === '') {
    throw wrongType(`prefix is ${describe(prefix)}; give a text of one letter at least`);
  }
  const settings = [
    cellsFor(readInteger(maxEntries, 'maxEntries', 1, 1 << 24)),
    readSpan(maxTtl, 'maxTtl', TTL_MS_MAX),
    readSpan(maxTimeout, 'maxTimeout', 3_600_000),
    readSpan(maxDrift, 'maxDrift', 60_000),
  ];
  const link = linkOf(client);
  const { id = link.servers()[0]!.id } = options;
  const address = new RedisRegister(client as Emitter, link, prefix, settings.map(String));
  return Object.freeze({
    address,
    id,
    ...(weight === undefined ? {} : { weight }),
    ...(zone === undefined ? {} : { zone }),
  });
}

function linkOf(client: object): RedisLink {
  const has = (name: string): boolean =>
    typeof (client as Record<string, unknown> | null | undefined)?.[name] === 'function';
  const { options, isCluster } = Object(client) as {
    isCluster?: boolean;
    options?: { keyPrefix?: string; sentinels?: unknown };
  };
  const isPlain = !options?.keyPrefix && !options?.sentinels && isCluster !== true;
  if (isPlain && has('callBuffer') && has('duplicate')) {
    return ioredisLink(client as IoredisClient);
  }
  if (has('withTypeMapping') && has('duplicate') && !has('nodeClient') && !has('masters')) {
    if (!has('getSentinelNode') && !('totalClients' in client)) {
      return clientLink(client as NodeRedisClient);
    }
  }
  throw wrongType(
    `client is ${kindOf(client)}; a node is one server by itself: give what createClient of ` +
      'node-redis 5 or newer returns, or a Redis of ioredis or iovalkey without keyPrefix',
  );
}

/** A server to which frames are sent. */
class RedisRegister implements Transport {
  readonly #link: RedisLink;
  readonly #prefix: string;
  readonly #settings: readonly string[];
  readonly #script = new RedisScript(REGISTER);
  readonly #ready = new Set<() => void>();
  /** Aborts what has no answer when the connection is lost. */
  #connection = new AbortController();
  #wasLost = false;

  constructor(client: Emitter, link: RedisLink, prefix: string, settings: readonly string[]) {
    this.#link = link;
    this.#prefix = prefix;
    this.#settings = settings;
    const lose = (): void => {
      this.#wasLost = true;
      this.#connection.abort(new Error('the connection to the server is lost'));
      this.#connection = new AbortController();
    };
    for (const event of ['error', 'close', 'end']) {
      client.on(event, lose);
    }
    client.on('ready', () => {
      this.#wasLost = false;
      this.#ready.forEach((resolve) => {
        resolve();
      });
      this.#ready.clear();
    });
  }

  request(frame: Uint8Array, { signal }: { signal: AbortSignal }): Promise<Uint8Array> {
    return abortable(abortable(this.#answer(frame, signal), signal), this.#connection.signal);
  }

  /** The client is the program's. */
  [Symbol.asyncDispose](): Promise<void> {
    return Promise.resolve();
  }

  async #answer(frame: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const { epoch, commands } = readFrame(frame);
    await this.#open();
    signal.throwIfAborted();
    const runs: Promise<Uint8Array>[] = [];
    for (let at = 0; at < commands.length; at += RUN_COMMANDS_MAX) {
      runs.push(this.#run(epoch, commands.slice(at, at + RUN_COMMANDS_MAX), signal));
    }
    return joinBytes(await Promise.all(runs));
  }

  async #run(
    epoch: string,
    commands: readonly (readonly Argument[])[],
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const words = [this.#prefix, epoch, ...this.#settings, ...commands.flat()];
    try {
      const answer = await this.#script.run(this.#link, [`${this.#prefix}node`], words, signal);
      return answer as Uint8Array;
    } catch (error) {
      const message = messageOf(error);
      if (!REPLIES.test(message)) {
        throw error;
      }
      // The run has ended there: nobody knows what became of the first of the commands.
      const line = `-${message.replace(/[\r\n]+/g, ' ').slice(0, 256)}\r\n`;
      return new TextEncoder().encode(line.repeat(commands.length));
    }
  }

  /** Resolves when the client is connected; at once rejects where it tries to be again. */
  async #open(): Promise<void> {
    const isUp = (): boolean => this.#link.servers()[0]?.state === 'up';
    if (isUp()) {
      return;
    }
    if (this.#wasLost) {
      // Some libraries connect by themselves, and some have given it up.
      this.#link.open().catch(() => undefined);
      throw new Error('there is no connection to the server');
    }
    await this.#link.open();
    if (!isUp()) {
      await new Promise<void>((resolve) => this.#ready.add(resolve));
    }
  }
}

/*
 * Frames of versioned commands as the arguments of a script: `src/cluster/wire/request.rs` has the
 * bytes.
 */

/** The commands of a frame. */
export interface RegisterFrame {
  /** The epoch of whoever asks, in digits. */
  readonly epoch: string;
  /** The args of each command as the script takes them. */
  readonly commands: readonly (readonly Argument[])[];
}

const LETTERS: Readonly<Record<string, string>> = {
  'TC.HELLO': 'H',
  'TC.GET': 'G',
  'TC.PUT': 'P',
  'TC.TOUCH': 'T',
  'TC.CLEAR': 'C',
  'TC.LEASE': 'L',
  'TC.NODES': 'N',
};

const [ARRAY, STRING, LINE_FEED] = [0x2a, 0x24, 0x0a];
const decoder = new TextDecoder();

/**
 * Returns what a frame says, which has to begin with a greeting.
 * @throws {TypeError} It is no frame of a client of ours.
 */
export function readFrame(frame: Uint8Array): RegisterFrame {
  let at = 0;
  const length = (kind: number): number => {
    const end = frame.indexOf(LINE_FEED, at);
    const digits = decoder.decode(frame.subarray(at + 1, end - 1));
    if (frame[at] !== kind || end < 0 || !/^\d{1,7}$/.test(digits)) {
      throw broken();
    }
    at = end + 1;
    return Number(digits);
  };
  const word = (): Uint8Array => {
    const bytes = length(STRING);
    const start = at;
    at += bytes + 2;
    if (at > frame.length) {
      throw broken();
    }
    return frame.subarray(start, at - 2);
  };
  let epoch = '';
  const commands: Argument[][] = [];
  while (at < frame.length) {
    const [name, ...args] = Array.from({ length: length(ARRAY) }, word);
    const letter = LETTERS[decoder.decode(name)];
    if (letter === undefined || (letter !== 'H' && epoch === '')) {
      throw broken();
    }
    if (letter === 'H') {
      epoch = decoder.decode(args[1]);
    }
    // A server compares nothing of what clients know of the nodes.
    const given = letter === 'N' ? [] : args;
    commands.push([letter, String(given.length), ...given]);
  }
  if (!/^\d{1,16}$/.test(epoch)) {
    throw broken();
  }
  return { epoch, commands };
}

function broken(): TypeError {
  return new TypeError('the frame holds no versioned commands behind a greeting');
}
