/** The commands of one HTTP request; their replies are made as fast as they are sent. */

import type { NodeCore } from '../../../../target/wasm/node/node.js';
import { ENDED, MORE } from '../../wasm/numbers/node.js';
import { joinBytes } from '../links/bytes.js';

/** What an exchange needs of its node. */
export interface ExchangeHost {
  settle(exchange: Exchange): void;
  pushSoon(): void;
  fail(): void;
}

const NOTHING = new Uint8Array(0);
/** A response that is not read for so long is ended. */
const IDLE_MS = 60_000;

/** One request. Replies beyond the first frame are made when that frame has been sent. */
export class Exchange {
  readonly id: number;
  /** The replies, or the first frame of them. */
  first: Uint8Array = NOTHING;
  /** Whether there are more than the first frame. */
  hasMore = false;
  readonly #host: ExchangeHost;
  readonly #core: NodeCore;
  #isOpen = true;
  #takenMs = performance.now();

  constructor(host: ExchangeHost, core: NodeCore, id: number) {
    this.#host = host;
    this.#core = core;
    this.id = id;
  }

  /** Answers the first frame of the body. */
  begin(body: Uint8Array): void {
    this.first = this.#answer(body) ?? NOTHING;
  }

  /** Returns the next frame of replies, `undefined` if there is none. */
  next(): Uint8Array | undefined {
    return this.hasMore ? this.#answer(NOTHING) : undefined;
  }

  /** Makes no more replies. */
  end(): void {
    if (this.#isOpen) {
      this.#isOpen = false;
      this.hasMore = false;
      this.#host.settle(this);
    }
  }

  /** Ends it if the response is not read. */
  check(): void {
    if (performance.now() - this.#takenMs > IDLE_MS) {
      this.end();
    }
  }

  #answer(body: Uint8Array): Uint8Array | undefined {
    if (!this.#isOpen) {
      return undefined;
    }
    this.#takenMs = performance.now();
    try {
      const frame = this.#core.receive(this.id, Date.now(), body);
      const standing = this.#core.standing(this.id);
      this.hasMore = standing === MORE;
      if (this.hasMore) {
        return frame;
      }
      // If the body ends within a command, the last reply is an error.
      const last = standing === ENDED ? NOTHING : this.#core.finish(this.id);
      this.end();
      return last.length === 0 ? frame : joinBytes([frame, last]);
    } catch {
      // No input causes this: the module is out of memory, or has a defect.
      this.end();
      this.#host.fail();
      return undefined;
    } finally {
      this.#host.pushSoon();
    }
  }
}
