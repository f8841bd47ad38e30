/** A fetch in progress. It is in the slot of its key until it ends. */
export class Pending<V> {
  readonly controller = new AbortController();
  /** The previous value of the key. */
  readonly stale: V | undefined;
  /** Whether the callers no longer wait, so that the result is only stored. */
  isLate = false;
  promise!: Promise<V | undefined>;

  constructor(stale: V | undefined) {
    this.stale = stale;
  }
}
