/**
 * Arguments and results of the rules.
 *
 * Header blocks are text with a line `name:value` for each field, in order and with names in lower
 * case. Times are milliseconds since the epoch.
 */

/** A header block. */
export interface Head {
  readonly headers: string;
}

/** A request without its body. */
export interface RequestHead extends Head {
  readonly method: string;
  readonly url: string;
}

/** A response without its body. */
export interface ResponseHead extends Head {
  readonly status: number;
}

/** Properties of a cache, and defaults for responses that do not specify something. */
export interface RuleOptions {
  /** Whether several users share the cache. */
  readonly shared: boolean;
  /** Whether a shared cache stores everything that the standard allows. */
  readonly permissive?: boolean;
  /** The heuristic lifetime, as a part of the time since the last modification. Default 0.1. */
  readonly heuristicFraction?: number | undefined;
  /** Fields of RFC 9213 for this cache, the most specific first. */
  readonly targets?: readonly string[];
  /** Lifetime of responses without one, where heuristics are allowed. Default 0. */
  readonly defaultTtlMs?: number | undefined;
  /** Default for `stale-while-revalidate`. Default 0. */
  readonly staleWhileRevalidateMs?: number | undefined;
  /** Default for `stale-if-error`. Default 0. */
  readonly staleIfErrorMs?: number | undefined;
  /** Whether the meaningless pair `pre-check=, post-check=` cancels the restrictions beside it. */
  readonly ignoreCargoCult?: boolean;
}

/** A stored response with the parts of its request that matter. */
export interface StoredHead extends ResponseHead {
  /** The header lines of the request that `Vary` names. */
  readonly requestHeaders: string;
  readonly requestedAt: number;
  readonly receivedAt: number;
  readonly url: string;
  readonly method: string;
  /** The URL after redirects, if it differs from `url`. */
  readonly finalUrl?: string | undefined;
}

/** Whether a response may be stored. */
export interface Storable {
  readonly storable: boolean;
  /** Whether it may not because it belongs to one user and the cache is shared. */
  readonly isOfUser: boolean;
  /** The reason, with the section of the RFC. */
  readonly reason: string;
}

/**
 * What to do with a stored response. `fresh`: serve it. `stale-while-revalidate`: serve it and
 * revalidate it in the background. `stale-if-error`: revalidate it, and serve it if the origin
 * fails. `revalidate`: revalidate it. `miss`: it does not answer this request. `only-if-cached`:
 * answer 504.
 */
export type Verdict =
  'fresh' | 'stale-while-revalidate' | 'stale-if-error' | 'revalidate' | 'miss' | 'only-if-cached';

/** What to do with a stored response, with the reason. */
export interface Plan {
  readonly verdict: Verdict;
  readonly reason: string;
  readonly ageMs: number;
  readonly lifetimeMs: number;
  /** Whether it may be served instead of an error response of the origin (RFC 5861, 4). */
  readonly mayServeOnError: boolean;
  /** Whether it may be served if the origin cannot be reached (RFC 9111, 4.2.4). */
  readonly mayServeDisconnected: boolean;
  /** Header lines for a conditional request. They replace lines with the same name. */
  readonly conditional: string;
}

/**
 * The part of a stored response that a request with `Range` gets (RFC 9110, 14). `start` and `end`
 * are offsets in the stored body; `end` is the first byte after the part. In a stored 206 they
 * count from its own start.
 */
export type RangePlan =
  | { readonly kind: 'whole' }
  | {
      readonly kind: 'part';
      readonly start: number;
      readonly end: number;
      readonly contentRange: string;
    }
  | { readonly kind: 'unsatisfiable'; readonly contentRange: string };

/** What a response to HEAD means for a stored response to GET (RFC 9111, 4.3.5). */
export type HeadVerdict = 'update' | 'invalidate' | 'none';

/** Parameters of a member of `Cache-Status` (RFC 9211). */
export interface CacheStatusParts {
  /** The name of the cache. */
  readonly cache: string;
  readonly hit?: boolean;
  readonly fwd?:
    'bypass' | 'method' | 'uri-miss' | 'vary-miss' | 'miss' | 'request' | 'stale' | 'partial';
  readonly fwdStatus?: number;
  /** The remaining lifetime, negative if stale. It is sent in whole seconds. */
  readonly ttlMs?: number;
  readonly stored?: boolean;
  readonly detail?: string | undefined;
}
