/** The arguments and results of `CachePolicy`, as `http-cache-semantics` has them. */

/**
 * Header fields by their names in lower case. A field that was given as an array, as Node does with
 * `set-cookie`, is an array in results too.
 */
export type PolicyHeaders = Record<string, string | undefined>;

/** A request, as in Node's `http`. */
export interface PolicyRequest<Value = string> {
  /** Fields by their names in lower case. */
  readonly headers: Record<string, Value | undefined>;
  /** Default `GET`. */
  readonly method?: string | undefined;
  /** Compared without normalisation. By default all URLs match. */
  readonly url?: string | undefined;
}

/** A response, as in Node's `http`. */
export interface PolicyResponse<Value = string> {
  /** Fields by their names in lower case. */
  readonly headers: Record<string, Value | undefined>;
  /** Default 200. */
  readonly status?: number | undefined;
}

/** Options with the names of `http-cache-semantics`. */
export interface PolicyOptions {
  /** Whether several users share the cache. @defaultValue `true` */
  readonly shared?: boolean | undefined;
  /**
   * The heuristic lifetime, as a part of the time since the last modification. @defaultValue `0.1`
   */
  readonly cacheHeuristic?: number | undefined;
  /** Lifetime of `immutable` responses without one, in milliseconds. @defaultValue one day */
  readonly immutableMinTimeToLive?: number | undefined;
  /** Whether the meaningless pair `pre-check=, post-check=` cancels the restrictions beside it. */
  readonly ignoreCargoCult?: boolean | undefined;
}

/** A request to the origin. */
export interface Revalidation {
  /** The fields of the request, with conditional ones. */
  readonly headers: PolicyHeaders;
  /** Whether the client has to wait for the response. */
  readonly synchronous: boolean;
}

/** Whether a stored response answers a request. */
export interface Evaluation {
  /** The response to serve, if it may be served. */
  readonly response: { readonly headers: PolicyHeaders; readonly status: number } | undefined;
  /** The request to the origin, if one is needed. */
  readonly revalidation: Revalidation | undefined;
}

/** A policy as JSON, in the format of `http-cache-semantics`, so that each reads the other's. */
export interface PolicyObject {
  /** The version of the format. */
  readonly v: 1;
  /** When the response was received, in milliseconds. */
  readonly t: number;
  /** Whether the cache is shared. */
  readonly sh: boolean;
  /** The option `cacheHeuristic`. */
  readonly ch: number;
  /** The option `immutableMinTimeToLive`. */
  readonly imm: number;
  /** The option `ignoreCargoCult`. */
  readonly icc: boolean;
  /** The status. */
  readonly st: number;
  /** The response's header fields. */
  readonly resh: PolicyHeaders;
  /** Its `Cache-Control` directives. */
  readonly rescc: Record<string, string | true>;
  /** The request's method. */
  readonly m: string;
  /** Its URL. */
  readonly u: string | undefined;
  /** Its `Host`. */
  readonly h: string | undefined;
  /** Whether it had no `Authorization`. */
  readonly a: boolean;
  /** Its header fields, if the response has a `Vary`. */
  readonly reqh: PolicyHeaders | null;
  /** Its `Cache-Control` directives. */
  readonly reqcc: Record<string, string | true>;
}
