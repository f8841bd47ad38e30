/** What `routeCache` and `responseCache` both do with a Hono context. */

import type { Execution } from '../http/rules/shortcut-types.js';
import { FieldMap, type NodeFields } from './field-map.js';
import type { Head } from './heads.js';

/** The part of a Hono context that the middleware uses. */
export interface HonoContext {
  readonly req: { readonly raw: Request };
  readonly env: unknown;
  /** Throws on platforms without one. */
  readonly executionCtx: unknown;
  res: Response;
  /** Returns a response with the headers that were set so far. */
  body?(data: null): Response;
}

/** The `env` of `@hono/node-server`. */
interface NodeBindings {
  readonly outgoing?: {
    readonly headersSent: boolean;
    getHeaders?(): NodeFields;
    getHeader?(name: string): NodeFields[string];
  };
}

/** Returns a plain object if it can hold the fields: `@hono/node-server` sends that as it is. */
export function initOf(fields: FieldMap): HeadersInit {
  if (fields.cookies.length > 0 || fields.get('content-type') === null) {
    return fields.toPairs();
  }
  const plain: Record<string, string> = {};
  fields.values.forEach((value, name) => (plain[name] = value));
  return plain;
}

/** Returns a copy of the head of a response. */
export const headOf = ({ status, headers }: Response): Head => ({
  status,
  headers: FieldMap.of(headers),
});

/** Returns Node's response, if `@hono/node-server` serves the request. */
export const outgoingOf = ({ env }: HonoContext): NodeBindings['outgoing'] =>
  (env as NodeBindings | undefined)?.outgoing;

/** Whether a response can be copied. The response to an upgrade cannot. */
export function canCopy({ status }: Response): boolean {
  return status >= 200 && status < 600;
}

/** Replaces the response of a context. */
export function replace(context: HonoContext, response: Response): void {
  // Otherwise Hono copies the fields of the old response over those of the new one.
  context.res = undefined as never;
  context.res = response;
}

/** Returns the `executionCtx` of the platform, if it has one. */
export function executionOf(context: HonoContext): Execution | undefined {
  try {
    return context.executionCtx as Execution;
  } catch {
    return undefined;
  }
}
