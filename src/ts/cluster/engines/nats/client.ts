/** The part of the NATS client that is used here: the declarations need no other package. */

/** Headers of a message. */
export interface NatsHeaders {
  /** The number of a status, 0 if it is none. */
  readonly code: number;
  /** Returns a header's value, or the empty string. */
  get(name: string): string;
  /** Sets a header. */
  set(name: string, value: string): void;
}

/** A message. */
export interface NatsMessage {
  /** Where it was published. */
  readonly subject: string;
  /** The subject for replies. */
  readonly reply?: string | undefined;
  /** Its headers. */
  readonly headers?: NatsHeaders | undefined;
  /** Reads it as JSON. */
  json(): unknown;
  /** Sends an empty reply. */
  respond(): boolean;
}

/** The options of a request. */
export interface NatsRequestOptions {
  /** How long an answer is waited for, in milliseconds. */
  timeout: number;
  /** Headers of the request. */
  headers?: NatsHeaders;
}

/** A connection of `@nats-io/nats-core`, or of a package that is built on it. */
export interface NatsConnection {
  /** The server's `INFO`. */
  readonly info?:
    | {
        readonly version: string;
        readonly headers?: boolean | undefined;
        readonly jetstream?: boolean | undefined;
        readonly max_payload: number;
        readonly server_name: string;
      }
    | undefined;
  /** Publishes and waits for an answer. */
  request(
    subject: string,
    payload?: Uint8Array | string,
    options?: NatsRequestOptions,
  ): Promise<NatsMessage>;
  /** Publishes. */
  publish(
    subject: string,
    payload?: Uint8Array | string,
    options?: { reply?: string; headers?: NatsHeaders },
  ): void;
  /** Calls back with each message until `unsubscribe` is called. */
  subscribe(
    subject: string,
    options: { callback: (error: Error | null, message: NatsMessage) => void },
  ): { unsubscribe(): void };
  /** Resolves when the server has answered a ping. */
  flush?(): Promise<void>;
  /** Closes the socket and opens another. */
  reconnect?(): Promise<void>;
  /** The events of the connection. */
  status(): AsyncIterable<{ readonly type: string }>;
  /** Whether the connection is permanently closed. */
  isClosed(): boolean;
  /** Returns the address of its server. */
  getServer(): string;
  /** Closes the connection. */
  close(): Promise<void>;
}
