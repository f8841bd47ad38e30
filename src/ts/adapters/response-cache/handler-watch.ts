/**
 * What a handler's own behavior means for its response: the fields of the visitor that it has read
 * (`visitor-reads.ts`), and the reasons for `Cache-Status` that only the adapter knows.
 */

import { members } from '../../http/rules/fields.js';
import { hasNonce, type HandlerResponse, type Head } from '../heads.js';
import { forbidsReuse } from '../lifetimes.js';
import { nextTask } from '../next-task.js';
import { detailOfReads, VisitorReads, warnOfAddress, warnOfFields } from '../visitor-reads.js';
import {
  ignoresField,
  isRefused,
  passUnstored,
  reportOf,
  storeResponse,
  withMember,
  type BodyCopy,
  type BodyWatch,
  type HandlerRun,
  type ResponseCacheLike,
} from './origin.js';
import { asUnstorable } from './own-fields.js';

const CACHE = 'responseCache';

/** What the stream of a page has read after its head. */
interface LateReads {
  readonly fields: readonly string[];
  readonly hasAddress: boolean;
}

/** For each cache, by the URL without its query. */
const lateReads = new WeakMap<ResponseCacheLike, Map<string, LateReads>>();
const LATE_READS_MAX = 1_000;

/** One run of a handler. Call {@link offer}, then {@link pass}, and then maybe {@link store}. */
export class HandlerWatch implements BodyWatch {
  readonly reads: VisitorReads;
  readonly #cache: ResponseCacheLike;
  readonly #run: HandlerRun;
  /** Why the adapter keeps the response from the cache. */
  #reason: 'reads-address' | 'unseen' | 'nonce' | undefined;
  /** The fields that the cache's copy varies by, once it has got the head. */
  #vary: readonly string[] | undefined;

  constructor(cache: ResponseCacheLike, run: HandlerRun) {
    this.reads = new VisitorReads((name) => ignoresField(cache, name));
    this.#cache = cache;
    this.#run = run;
  }

  /**
   * Returns what the cache gets in place of the head that is `sent`. `isWhole` is false if a hit
   * would lack a part of that.
   */
  offer(made: HandlerResponse, sent: Head, isWhole: boolean): Head {
    const isPersonal = this.#allReads().hasAddress;
    const hasOwnReason = (): boolean =>
      isRefused(this.#run, sent) || forbidsReuse(sent.headers.get('cache-control'));
    if ((isPersonal || !isWhole) && !hasOwnReason()) {
      this.#reason = isPersonal ? 'reads-address' : 'unseen';
    } else if (hasNonce(made, sent) && !hasOwnReason()) {
      this.#reason = 'nonce';
    }
    if (this.#reason === 'reads-address') {
      warnOfAddress(CACHE);
    }
    return isPersonal || !isWhole ? asUnstorable(sent) : sent;
  }

  /** As `passUnstored`, for the result of {@link offer}. */
  pass(offered: Head): string | undefined {
    const status = passUnstored(this.#run, offered);
    return status && withDetail(status, this.#reason);
  }

  /** As `storeResponse`, for the result of {@link offer}. */
  async store(made: HandlerResponse, offered: Head, copy: BodyCopy): Promise<string | undefined> {
    const named = [made, offered].flatMap((it) => members(it.headers.get('vary')?.toLowerCase()));
    const read = this.#allReads().fields;
    this.#vary = [...named, ...read];
    const status = await storeResponse(this.#run, made, offered, copy, read);
    if (status === undefined) {
      const member = reportOf(this.#cache, 'undecided').statusFor(offered);
      return member && withDetail(withMember(offered, member), this.#reason);
    }
    if (!status?.split(',').at(-1)!.includes(';stored')) {
      return status ? withDetail(status, this.#reason) : undefined;
    }
    const isSent = (name: string): boolean => this.#run.client.fields.some(([it]) => it === name);
    const unnamed = read.filter((name) => !named.includes(name) && isSent(name));
    warnOfFields(CACHE, unnamed);
    return withDetail(status, detailOfReads(unnamed));
  }

  pull<T>(read: () => T): T {
    const { reads } = this;
    if (!reads.isOn) {
      // A string has ended by then. Until then, outer middleware may still be running.
      void nextTask().then(() => (reads.isOn = true));
    }
    return reads.during(true, read);
  }

  /**
   * A stream may read the request after the cache has got its `Vary`. It is then not stored, and
   * the next runs for its page count those reads from the start.
   */
  onBodyEnd(): boolean {
    this.reads.close();
    const vary = this.#vary;
    if (vary === undefined) {
      return true;
    }
    const all = this.#allReads();
    if (!all.hasAddress && all.fields.every((name) => vary.includes(name))) {
      return true;
    }
    const pages = lateReads.get(this.#cache) ?? new Map<string, LateReads>();
    if (pages.size >= LATE_READS_MAX) {
      pages.clear();
    }
    lateReads.set(this.#cache, pages.set(this.#page, all));
    return false;
  }

  get #page(): string {
    return this.#run.client.url.split('?', 1)[0]!;
  }

  /** Returns the reads so far, with those that an earlier stream of the page has made late. */
  #allReads(): LateReads {
    const late = lateReads.get(this.#cache)?.get(this.#page);
    const fields = [...new Set([...this.reads.fields, ...(late?.fields ?? [])])];
    return { fields, hasAddress: this.reads.hasAddress || late?.hasAddress === true };
  }
}

/** Replaces the `detail` of the last member of a `Cache-Status`, if there is a new one. */
function withDetail(status: string, detail: string | undefined): string {
  return detail === undefined ? status : `${status.replace(/;detail=[^,]*$/, '')};detail=${detail}`;
}
