/** Where an app of Hono finds the visitor's fields and address, on each platform. */

import { incomingOf, type HonoContext } from './hono-context.js';
import { interceptProperty } from './intercept.js';
import { eventIn } from './lambda-event.js';
import type { VisitorReads } from './visitor-reads.js';

/** The server of Bun, which is Hono's `env` or a part of it. */
interface BunServer {
  requestIP?(request: Request): unknown;
}

/** The request and the response of Node, from which srvx has made a request. */
interface NodeOfSrvx {
  readonly req: object;
  readonly res?: object;
}

/** Returns the objects of Node that an app on srvx can reach. */
export const nodeOfSrvx = (request: Request): NodeOfSrvx | undefined =>
  (request as { runtime?: { node?: NodeOfSrvx } }).runtime?.node;

/** The `context` of a function or an edge function on Netlify. */
interface NetlifyContext {
  readonly cookies: { get(name: string): string | undefined };
}

/** Returns the `context` that Hono's adapter for Netlify puts into `env`. */
export function netlifyOf(env: unknown): NetlifyContext | undefined {
  const context = (env as { context?: Partial<NetlifyContext> } | undefined)?.context;
  // On other platforms, `context` can be a binding of the app.
  const isOfNetlify = typeof context?.cookies?.get === 'function' && Object.hasOwn(context, 'geo');
  return isOfNetlify ? (context as NetlifyContext) : undefined;
}

/** The `env` of Hono's adapter for Lambda@Edge. */
interface EdgeEnv {
  readonly event?: {
    readonly Records?: readonly { readonly cf?: { readonly request?: object } }[];
  };
}

/** Lets `reads` see the request of a context. */
export function watchContext(context: HonoContext, reads: VisitorReads): void {
  const { req, env } = context;
  const incoming = incomingOf(context) ?? nodeOfSrvx(req.raw)?.req;
  reads.watchHeaders(req.raw.headers);
  // An app may replace it.
  interceptProperty(req, 'raw', (get) => {
    const raw = get() as Request;
    reads.watchHeaders(raw.headers);
    reads.watchAddress(raw, 'ip');
    return raw;
  });
  interceptCopies(req, (fields) => {
    reads.watchRecord(fields);
  });
  if (incoming !== undefined) {
    reads.watchNode(incoming);
  }
  // These are the places of srvx, Deno, Netlify, Lambda@Edge and Lambda.
  reads.watchAddress(req.raw, 'ip');
  reads.watchAddress(env, 'remoteAddr');
  reads.watchAddress(netlifyOf(env), 'geo', 'ip');
  reads.watchAddress((env as EdgeEnv | undefined)?.event?.Records?.[0]?.cf?.request, 'clientIp');
  reads.watchEvent(eventIn(env));
  interceptRequestIp(context, (request) => {
    reads.noteAddress();
    return request;
  });
}

/** Passes `listener` each result of `header()`, from which apps and validators take fields. */
export function interceptCopies(req: object, listener: (fields: object) => void): void {
  const { header } = req as { header?: (name?: string) => unknown };
  const value = (name?: string): unknown => {
    const found = header!.call(req, name);
    if (!name) {
      listener(found as object);
    }
    return found;
  };
  if (header !== undefined) {
    Object.defineProperty(req, 'header', { value, configurable: true, writable: true });
  }
}

/**
 * On Bun, calls `choose` when the app asks the server for the address of a request, and asks for
 * the request that it returns. All requests share the server, so the context gets a stand-in.
 */
export function interceptRequestIp(
  context: HonoContext,
  choose: (request: Request) => Request,
): void {
  const env = context.env as (BunServer & { server?: BunServer }) | undefined;
  const server = 'Bun' in globalThis ? (env?.server ?? env) : undefined;
  if (typeof server?.requestIP !== 'function') {
    return;
  }
  const requestIP = (request: Request): unknown => server.requestIP!(choose(request));
  const get = (_: object, name: string | symbol): unknown => {
    const value: unknown = name === 'requestIP' ? requestIP : Reflect.get(server, name);
    return typeof value === 'function' ? value.bind(server) : value;
  };
  const standIn = new Proxy(server, { get });
  Reflect.set(context, 'env', server === env ? standIn : { ...env, server: standIn });
}
