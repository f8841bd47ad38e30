/**
 * The circuit breaker of `whenUnavailable: 'load'`: while it is open, such calls send nothing.
 * Other calls ignore it.
 *
 * `src/cluster/client/breaker.rs` opens and closes by the same rules.
 */

import { CacheError } from '../../../base/errors.js';
import { CacheConnectionError, type CacheQuorumError } from '../../links/errors.js';
import { FAILURES_MAX, OPEN_MS } from '../../../wasm/numbers/links.js';

/** Tracks whether the backend of a cache has stopped answering. */
export class Breaker {
  /** The last failure, until the next answer; also while the breaker is closed. */
  failure: Error | undefined;
  readonly #onAnswer: () => void;
  readonly #onOpen: () => void;
  #failures = 0;
  #answers = 0;
  #openUntil = 0;

  /** `onOpen` is called at each failure after which it is open. */
  constructor(onAnswer: () => void, onOpen: () => void) {
    this.#onAnswer = onAnswer;
    this.#onOpen = onOpen;
  }

  get isOpen(): boolean {
    return this.#failures >= FAILURES_MAX && performance.now() <= this.#openUntil;
  }

  /** Keeps it open for `ms` longer, if it is open, since no probe is sent for that long. */
  prolong(ms: number): void {
    if (this.isOpen) {
      this.#openUntil += ms;
    }
  }

  /** Closes it, since a call has succeeded. */
  answered(): void {
    this.#failures = 0;
    this.#answers++;
    this.failure = undefined;
    this.#onAnswer();
  }

  /**
   * Records the outcome of a call that has just started. A failure counts only if it was slow and
   * no call succeeded meanwhile: an overloaded or partly available cache is still useful.
   */
  watch(call: Promise<unknown>, timeoutMs: number): void {
    const answers = this.#answers;
    const start = performance.now();
    call.then(
      () => {
        this.answered();
      },
      (error: unknown) => {
        if (!isUnavailable(error)) {
          return;
        }
        const now = performance.now();
        this.failure = error;
        if (answers === this.#answers && now - start >= timeoutMs / 2) {
          this.#failures++;
          this.#openUntil = now + timeoutMs + OPEN_MS;
        }
        if (this.isOpen) {
          this.#onOpen();
        }
      },
    );
  }
}

/** Whether a call has failed because of the nodes or the engine, not because of its arguments. */
export function isUnavailable(error: unknown): error is CacheConnectionError {
  return error instanceof CacheConnectionError && error.code !== 'ERR_CACHE_TOO_LARGE';
}

/** Whether the backend has failed a call that it may carry out later. */
export function isTemporary(error: unknown): boolean {
  return isUnavailable(error) && refusalOf(error) === undefined;
}

/** The replies of Redis and the errors of NATS for a login, and for a key that is not allowed. */
const LOGIN_REFUSED = /^\w+: (?:NOAUTH|WRONGPASS) |^(?:Authorization|UserAuthenticationExp)\w+:/;
const KEY_REFUSED = /^\w+: NOPERM |^PermissionViolationError:/;
/** The reply of a proxy without `SCAN`. A `clear` that stayed pending would block every write. */
const SCAN_REFUSED = /^\w+: (?:ERR )?(?:unknown|unsupported) command .scan/i;

/** Returns what the backend has refused, if waiting does not mend that: this client, or a key. */
export function refusalOf(error: CacheConnectionError): 'client' | 'key' | undefined {
  const { code, causes = [] } = error as Partial<CacheQuorumError>;
  const chain = [error.cause, (error.cause as Error | undefined)?.cause].map(String);
  const isOfCall = chain.some((text) => KEY_REFUSED.test(text) || SCAN_REFUSED.test(text));
  if (isOfCall || causes.some((it) => it.state === 'auth')) {
    return 'key';
  }
  const isRefused =
    ['ERR_CACHE_AUTH', 'ERR_CACHE_NODES', 'ERR_CACHE_UNSUPPORTED'].includes(code!) ||
    (error.cause as Partial<CacheQuorumError> | undefined)?.code === 'ERR_CACHE_AUTH' ||
    chain.some((text) => LOGIN_REFUSED.test(text));
  return isRefused ? 'client' : undefined;
}

/** What Redis says about a command that it lacks or forbids, also in a script or by a gateway. */
const COMMAND_REFUSED =
  /\bnoperm\b|acl failure|user executing the script|(?:unknown|unsupported) (?:redis )?command/i;

/** What a gateway says about a request that NATS forbids. */
const REQUEST_REFUSED = /NATS reports a permissions violation/;

/**
 * Throws the error of a `clear`. If the backend refuses one of its commands, the error is not one
 * of an outage: the `clear` would stay pending forever, and block every read and write.
 */
export function throwFromClear(error: unknown): never {
  const text = isTemporary(error) ? (error as Error).message : '';
  if (COMMAND_REFUSED.test(text)) {
    const remedy = 'on Redis, clear needs the commands SCAN, EVAL, EVALSHA, GETRANGE and UNLINK';
    throw new CacheError('ERR_CACHE_UNSUPPORTED', `${text}; ${remedy}`, { cause: error });
  }
  if (REQUEST_REFUSED.test(text)) {
    throw new CacheError('ERR_CACHE_UNSUPPORTED', text, { cause: error });
  }
  throw error;
}

/**
 * Throws the error of a `clear` that an outage has left pending. It has to stay pending, since its
 * caller may rely on it. So a refusal counts as part of the outage, and `'load'` still loads.
 */
export function throwFromPendingClear(error: unknown): never {
  const { code, cause } = error as CacheError;
  throw code === 'ERR_CACHE_UNSUPPORTED' && isTemporary(cause) ? cause : error;
}
