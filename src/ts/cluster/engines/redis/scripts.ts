/** Lua scripts, which a server runs atomically and caches by their hashes. */

import { toHex } from '../../links/wire.js';
import type { Argument } from '../resp.js';
import { messageOf, type RedisLink, type RedisMaster } from './link.js';

/** A script whose keys are in one slot. */
export class RedisScript {
  readonly #text: string;
  /** Its hash; empty while that is computed. */
  #name: string | undefined;

  constructor(...lines: readonly string[]) {
    this.#text = lines.join('\n');
  }

  /** Loads the script by running it without keys, which needs no `SCRIPT LOAD` permission. */
  load({ send }: RedisMaster): void {
    send(['EVAL', this.#text, '0']).catch(() => undefined);
    this.#hash();
  }

  /** Runs it by its hash, or by its text where the server may not know it yet. */
  run(
    link: RedisLink,
    keys: readonly Argument[],
    args: readonly Argument[],
    signal: AbortSignal,
  ): Promise<unknown> {
    const send = (command: string, script: string): Promise<unknown> =>
      link.send(keys[0]!, [command, script, `${keys.length}`, ...keys, ...args], signal);
    // It does not wait for the hash, since a later command would overtake it.
    if (!this.#name) {
      this.#hash();
      return send('EVAL', this.#text);
    }
    return send('EVALSHA', this.#name).catch((error: unknown) => {
      if (!messageOf(error).startsWith('NOSCRIPT')) {
        throw error;
      }
      return send('EVAL', this.#text);
    });
  }

  #hash(): void {
    if (this.#name === undefined) {
      this.#name = '';
      void crypto.subtle
        .digest('SHA-1', new TextEncoder().encode(this.#text))
        .then((hash) => (this.#name = toHex(new Uint8Array(hash))));
    }
  }
}

const READ_TEXT = `local left = redis.call('PTTL', KEYS[1])
if left == -2 then return false end
return { redis.call('GET', KEYS[1]), left }`;

/** Returns the value and its remaining TTL, both of the same moment. */
export const READ = new RedisScript(READ_TEXT);

/** {@link READ} for Redis 7 and Valkey, which run it while writes are paused. */
export const READ_ONLY = new RedisScript(
  '#!lua flags=no-writes',
  'if not KEYS[1] then return 1 end',
  READ_TEXT,
);

/** Stores if the entry has the given version: 1, else 0; -1 if another program wrote it. */
export const REPLACE = new RedisScript(
  "local head = redis.call('GETRANGE', KEYS[1], 0, 19)",
  "if head == '' then return 0 end",
  "if #head < 20 or string.sub(head, 1, 2) ~= '\\255\\1' then return -1 end",
  'if string.sub(head, 5, 20) ~= ARGV[1] then return 0 end',
  "if ARGV[3] == '' then",
  "  redis.call('SET', KEYS[1], ARGV[2])",
  'else',
  "  redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])",
  'end',
  'return 1',
);

/** Removes the TTL of a key: 1, or 0 if the key does not exist. */
export const PERSIST = new RedisScript(
  "if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end",
  "redis.call('PERSIST', KEYS[1])",
  'return 1',
);

/** Sets a guard unless one is there, and returns its ticket. */
export const GUARD = new RedisScript(
  "local ticket = redis.call('GET', KEYS[1]) or ARGV[1]",
  "redis.call('SET', KEYS[1], ticket, 'PX', ARGV[2])",
  'return ticket',
);

/** Removes a guard with this ticket, and then stores unless the key exists: 1, else 0. */
export const FILL = new RedisScript(
  "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end",
  "redis.call('DEL', KEYS[1])",
  "if ARGV[3] == '' then return redis.call('SET', KEYS[2], ARGV[2], 'NX') and 1 or 0 end",
  "return redis.call('SET', KEYS[2], ARGV[2], 'PX', ARGV[3], 'NX') and 1 or 0",
);

/** Returns 1 if a guard has this ticket and the second key, if given, does not exist; else 0. */
export const IS_GUARDED = new RedisScript(
  "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end",
  "return (not KEYS[2] or redis.call('PTTL', KEYS[2]) == -2) and 1 or 0",
);

/** Restarts the TTL of a lease if this client still holds it. */
export const RENEW = new RedisScript(
  "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end",
  "return redis.call('PEXPIRE', KEYS[1], ARGV[2])",
);

/** Removes a lease or guard if this client still holds it. */
export const RELEASE = new RedisScript(
  "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end",
  'return 0',
);
