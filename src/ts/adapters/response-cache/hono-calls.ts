/**
 * The calls of a Hono app's `fetch`. Hono has no hook for the start or the end of a request, so
 * that method is wrapped.
 */

import { CLEANED } from '../../base/symbols.js';
import { copyRequest } from '../../http/rules/copy-request.js';
import { headPairs, headText } from '../../http/rules/fields.js';
import { retainRequests } from '../../http/rules/retain.js';
import { VALIDATORS } from '../heads.js';
import { executionOf, type HonoContext } from '../hono-context.js';
import { Refills, type Asked } from './refill.js';

/** The part of a Hono app that the middleware uses. */
export interface HonoApp {
  fetch(request: Request, env?: never, executionCtx?: never): Response | Promise<Response>;
}

/** A call of `app.fetch` with a GET request. */
export interface Call {
  /** Unset when the call is over, so that a `WeakMap` keeps nothing large from being collected. */
  request: Request | undefined;
  /** Its `executionCtx` or else its `env`, until it is over. Most platforms make one for each. */
  scope: unknown;
  /** Whether it has an `executionCtx`. Asking the context costs an exception if it has none. */
  readonly hasExecution: boolean;
  readonly refills: Refills;
  /** The request as it arrived, if the app gets it with validators. */
  readonly poll: Asked | undefined;
  finish: Finish | undefined;
}

/** Takes the app's response, or nothing if it throws. Returns the response to send instead. */
export type Finish = (response?: Response) => Response | undefined | Promise<Response>;

/** The limit on open calls. It is needed because calls that workerd cancels leak. */
const OPEN_CALLS_MAX = 1_000;

/** The apps whose `fetch` is wrapped. */
const watched = new WeakMap<HonoApp, Calls>();

/** The calls of one app. */
export class Calls {
  readonly #byRequest = new WeakMap<Request, Call>();
  /** The calls that have not reached the cache. A handler that hangs must not stay in memory. */
  readonly #open = new Set<Call>();
  readonly #refills = new Refills();
  readonly #fetch: HonoApp['fetch'];

  /** Returns the calls of an app. The first time, this wraps its `fetch`. */
  static of(app: HonoApp): Calls {
    const calls = watched.get(app) ?? new Calls(app);
    watched.set(app, calls);
    return calls;
  }

  private constructor(app: HonoApp) {
    this.#fetch = app.fetch.bind(app);
    app.fetch = (request, ...rest) =>
      request.method === 'GET' ? this.#get(request, rest) : this.#fetch(request, ...rest);
  }

  /** Returns the call that a context belongs to, if that is known. */
  claim(context: HonoContext): Call | undefined {
    const { raw } = context.req;
    // `cleanRequest` may have made a copy with another URL.
    const given = (raw as { [CLEANED]?: Request })[CLEANED] ?? raw;
    const call = this.#byRequest.get(given) ?? this.#find(context);
    if (call !== undefined) {
      this.#open.delete(call);
    }
    return call;
  }

  /** Middleware may have replaced the request. Needs a unique match: a wrong one could deadlock. */
  #find(context: HonoContext): Call | undefined {
    const { url } = context.req.raw;
    let found = [...this.#open].filter((call) => call.request!.url === url);
    if (found.length > 1) {
      const scope = executionOf(context) ?? context.env;
      found = found.filter((call) => call.scope === scope);
    }
    return found.length === 1 ? found[0] : undefined;
  }

  #get(given: Request, rest: Rest): Response | Promise<Response> {
    // Here, since `etag()` reads the validator before it calls later middleware.
    const poll = pollOf(given);
    if (poll === undefined || !this.#refills.take(poll)) {
      return this.#run(given, rest, poll);
    }
    const headers = headPairs(poll.headers).filter(([name]) => !VALIDATORS.includes(name));
    const request = copyRequest(given, { headers });
    return Promise.resolve(this.#run(request, rest)).then((response) => {
      // A handler that streams its body learns from the copy that the client has left.
      retainRequests(response, [request, given]);
      return response;
    });
  }

  #run(request: Request, rest: Rest, poll?: Asked): Response | Promise<Response> {
    const call: Call = {
      request,
      scope: rest[1] ?? rest[0],
      hasExecution: rest[1] !== undefined,
      refills: this.#refills,
      poll,
      finish: undefined,
    };
    this.#byRequest.set(request, call);
    if (this.#open.add(call).size > OPEN_CALLS_MAX) {
      this.#open.delete(this.#open.values().next().value!);
    }
    const answering = this.#fetch(request, ...rest);
    if ('then' in answering) {
      return answering.then(
        (response) => this.#end(call, response) ?? response,
        () => this.#end(call) ?? answering,
      );
    }
    void this.#end(call);
    return answering;
  }

  #end(call: Call, response?: Response): ReturnType<Finish> {
    const { finish } = call;
    call.request = undefined;
    call.scope = undefined;
    call.finish = undefined;
    this.#open.delete(call);
    return finish?.(response);
  }
}

/** The arguments of `fetch` after the request. */
type Rest = [env?: undefined, executionCtx?: undefined];

function pollOf(request: Request): Asked | undefined {
  const isConditional = VALIDATORS.some((name) => request.headers.has(name));
  return isConditional ? { url: request.url, headers: headText(request.headers) } : undefined;
}
