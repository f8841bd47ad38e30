/**
 * The interface to a client of Redis or Valkey, whichever library made it: commands as lists of
 * arguments, and the servers that take writes. Bulk strings are bytes both ways.
 */

import type { EngineServer } from '../store.js';

/** An argument of a command, or its name. */
export type Argument = string | Uint8Array;

/** One server that takes writes. */
export interface RedisMaster {
  readonly id: string;
  /** Sends it a command. */
  send(args: readonly Argument[]): Promise<unknown>;
  /** Makes another connection to it, which does not reconnect but calls `onLost`. */
  duplicate(onLost: () => void): OwnConnection;
  /** Calls `listener` when the next bytes arrive on the client's connection, if that is known. */
  onData(listener: () => void): void;
  /** Has the client give its connection to this server up, and open a new one at once. */
  reconnect(): Promise<unknown>;
  /** Has the client of a cluster ask which masters have the slots. */
  readonly readSlots?: () => void;
}

/** A client. */
export interface RedisLink {
  /** Whether its masters can be listened to. */
  readonly canListen: boolean;
  /** Whether its keys lie in slots, which can move between masters. */
  readonly isCluster?: boolean;
  /** Connects the client unless it is, and waits if it would refuse commands until then. */
  open(): Promise<void>;
  /**
   * Sends a command to the server of a key, and again to another where the slot has moved. Once
   * `signal` has aborted it is not sent, nor sent again.
   */
  send(key: Argument, args: readonly Argument[], signal: AbortSignal): Promise<unknown>;
  /** The servers that take writes, as the client knows them. */
  masters(): Promise<readonly RedisMaster[]>;
  /** All servers, as the client knows them. */
  servers(): readonly Omit<EngineServer, 'rttMs'>[];
}

/** The channel on which a server reports changes. */
export const CHANGES = '__redis__:invalidate';

/** What Node has for bytes, which the libraries insist on. */
interface Buffers {
  from(memory: ArrayBufferLike, offset: number, length: number): Uint8Array;
}

/** Returns the class of bytes that the libraries take. */
export function bufferClass(): Buffers {
  return (globalThis as unknown as { Buffer: Buffers }).Buffer;
}

/** Returns arguments as the libraries take them. */
export function toArguments(args: readonly Argument[]): Argument[] {
  const Buffer = bufferClass();
  return args.map((word) =>
    typeof word === 'string' ? word : Buffer.from(word.buffer, word.byteOffset, word.length),
  );
}

/** Returns a reply as text, whether the library has decoded it or not. */
export function textOf(reply: unknown): string {
  return ArrayBuffer.isView(reply) ? new TextDecoder().decode(reply) : String(reply);
}

/** Returns the message of an error; that of a server begins with its code. */
export function messageOf(error: unknown): string {
  return String((error as Error | undefined)?.message);
}

/** What tells of a connection. */
export interface Emitter {
  on(event: string, listener: () => void): unknown;
  off(event: string, listener: () => void): unknown;
}

/** Returns a function that waits for the next of `events`; its callers share the listeners. */
export function nextEvent(client: Emitter, events: readonly string[]): () => Promise<void> {
  let next: Promise<void> | undefined;
  return () =>
    (next ??= new Promise((resolve) => {
      const listener = (): void => {
        next = undefined;
        events.forEach((event) => client.off(event, listener));
        resolve();
      };
      events.forEach((event) => client.on(event, listener));
    }));
}

/** Returns the id of a server. */
export function serverName(
  address: { readonly host?: string; readonly port?: number; readonly path?: string } = {},
): string {
  const { host = 'localhost', port = 6379, path } = address;
  return path ?? `${host}:${port}`;
}

/** A connection beside the program's: in RESP2, which all versions speak alike. */
export interface OwnConnection {
  connect(): Promise<unknown>;
  call(args: readonly string[]): Promise<unknown>;
  /** Listens to the channel {@link CHANGES}. */
  subscribe(onMessage: (message: unknown) => void): Promise<unknown>;
  close(): void;
}
