/** Watches and delays a handler's stream of Node, without a change for those who read it. */

type Listener = (value: unknown) => unknown;

/** A stream of Node, or of a package such as Minipass, streamx or through. */
export interface NodeStream {
  readonly readableFlowing?: boolean | null;
  /** Minipass has this in place of `readableFlowing`. */
  readonly flowing?: boolean;
  prependListener(event: string, listener: Listener): unknown;
  rawListeners(event: string): Listener[];
  pause?(): unknown;
  resume?(): unknown;
  destroy?(): unknown;
}

/** The events that a reader must not miss. */
const EVENTS = ['data', 'end', 'error', 'close'];

/** Whether a payload is a {@link NodeStream}. */
export function isNodeStream(payload: unknown): payload is NodeStream {
  return typeof payload === 'object' && payload !== null && 'prependListener' in payload;
}

/** Adds a listener. Unlike `on`, this does not switch the stream to flowing mode. */
export function observe(stream: NodeStream, event: string, listener: Listener): void {
  stream.prependListener(event, listener);
  // streamx, which tar-stream uses, notices any listener for data. Its reader starts it again.
  if (event === 'data' && '_duplexState' in stream) {
    stream.pause?.();
  }
}

/**
 * Keeps what a stream emits until its reader comes. A stream does not wait for that reader if it
 * has another one, such as a listener that counts its bytes, or if it fails. A pause alone is not
 * enough: `pipe` ends a pause, and streams of the old kind have none.
 */
export class HeldStream {
  readonly #stream: NodeStream;
  /** The events so far. It is unset after the release. */
  #missed: (readonly [event: string, value: unknown])[] | undefined = [];
  #hasPaused = false;

  constructor(stream: NodeStream) {
    this.#stream = stream;
    this.#pause();
    // The listeners stay, because a stream that gets no reader may fail when it is destroyed.
    for (const event of EVENTS) {
      observe(stream, event, (value) => {
        if (this.#missed !== undefined) {
          this.#missed.push([event, value]);
          this.#pause();
        }
      });
    }
  }

  /** Calls `addReader`, and repeats the events so far for the listeners that it adds. */
  release(addReader: () => void): void {
    const stream = this.#stream;
    const missed = this.#missed ?? [];
    this.#missed = undefined;
    const informed = new Set(missed.flatMap(([event]) => stream.rawListeners(event)));
    addReader();
    if (this.#hasPaused) {
      stream.resume?.();
    }
    for (const [event, value] of missed) {
      for (const listener of stream.rawListeners(event).filter((one) => !informed.has(one))) {
        listener.call(stream, value);
      }
    }
  }

  /** Keeps a large body from piling up in memory. */
  #pause(): void {
    const stream = this.#stream;
    if ((stream.readableFlowing ?? stream.flowing) === true) {
      this.#hasPaused = true;
      stream.pause?.();
    }
  }
}
