/**
 * Replaces connections on which nothing arrives any more. The libraries keep them until the system
 * gives up, which takes minutes.
 *
 * The client is the program's, and its commands are on the same connection. So that is replaced
 * only if the server answers on a new one meanwhile: a server that is busy or away is waited for.
 */

import { within } from '../../base/waiting.js';
import { pause, SILENT_MS } from '../opening.js';
import type { RedisLink, RedisMaster } from './redis-link.js';

/** How long a new connection may take to answer. */
const PROBE_MS = 2500;
/** How much later than the new connection the old one may answer, and the pause between probes. */
const LAG_MS = 250;
/** A small request that the documented access list allows. */
const ASK = ['INFO', 'cluster'];

/** Checks the masters of one client. */
export class SilenceCheck {
  isClosed = false;
  readonly #link: RedisLink;
  /** The masters that have not answered the request of a check. */
  readonly #unanswered = new Set<string>();
  #isChecking = false;

  constructor(link: RedisLink) {
    this.#link = link;
  }

  /** Begins a check, unless one is under way. */
  check(): void {
    if (!this.#isChecking) {
      this.#isChecking = true;
      void this.#checkAll()
        .catch(() => undefined)
        .then(() => (this.#isChecking = false));
    }
  }

  async #checkAll(): Promise<void> {
    const masters = (await within(SILENT_MS, this.#link.masters())) ?? [];
    const answers = await Promise.all(masters.map((master) => this.#answers(master)));
    const silent = masters.filter((_, at) => !answers[at]);
    if (silent.length > 0 && !this.isClosed) {
      // In a cluster a replica may have taken over.
      masters.find((_, at) => answers[at])?.readSlots?.();
      await Promise.all(silent.map((master) => this.#replace(master)));
    }
  }

  /** Resolves with whether the connection of a master answers or fails. */
  async #answers({ id, send }: RedisMaster): Promise<boolean> {
    if (this.#unanswered.has(id)) {
      return false;
    }
    const end = (): boolean => this.#unanswered.delete(id);
    this.#unanswered.add(id);
    await within(SILENT_MS, send(ASK).then(end, end));
    return !this.#unanswered.has(id);
  }

  async #replace(master: RedisMaster): Promise<void> {
    const probe = master.duplicate(() => undefined);
    const asked = probe.connect().then(() => probe.call(ASK));
    const answer = await within(PROBE_MS, asked).catch(() => undefined);
    probe.close();
    await pause(LAG_MS);
    if (answer !== undefined && !this.isClosed && this.#unanswered.delete(master.id)) {
      await master.reconnect();
    }
  }
}
