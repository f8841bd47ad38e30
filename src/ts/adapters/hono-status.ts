/** Adds `Cache-Status` to a response of a Hono app that no cache has made. */

import { copyResponse } from '../http/rules/retain.js';
import { addToHead, type Additions } from './cache-status.js';
import {
  canCopy,
  isOfClient,
  isSentDirectly,
  outgoingOf,
  replace,
  sentHead,
  type HonoContext,
} from './hono-context.js';

/** The further properties that Hono's own contexts have. */
interface Context extends HonoContext {
  readonly finalized?: boolean;
}

/**
 * Calls `next`, and marks a user's response as private before outer middleware sees it. A response
 * that the app writes to Node's itself gets the whole report there.
 */
export async function withReport<T>(
  context: Context,
  report: Additions,
  next: () => Promise<T>,
): Promise<T> {
  const cancel = isHeadToCome(context) ? addToHead(outgoingOf(context)!, report) : undefined;
  const result = await next();
  if (!isDirect(context)) {
    cancel?.();
  }
  const isUnmarked = (): boolean => sentHead(context).headers.get('cache-control') === null;
  if (report.isForUser && canChange(context) && isUnmarked()) {
    append(context, 'cache-control', 'private');
  }
  return result;
}

/** Whether Node is going to write the head of this request's response. */
const isHeadToCome = (context: Context): boolean =>
  outgoingOf(context)?.headersSent === false && isOfClient(context);

/** Whether the app writes to Node's response itself. */
const isDirect = (context: Context): boolean =>
  context.finalized === true && isSentDirectly(outgoingOf(context), context.res);

/** Adds `Cache-Status` to the response. */
export function addStatus(context: Context, report: Additions): void {
  if (isHeadToCome(context)) {
    // A copy of Hono's response would turn its text into a stream, at twice the cost of a request.
    if (!isDirect(context)) {
      addToHead(outgoingOf(context)!, report);
    }
    return;
  }
  const status = canChange(context) ? report.statusFor(sentHead(context)) : undefined;
  if (status !== undefined) {
    append(context, 'cache-status', status);
  }
}

/** The server would send a copy of `RESPONSE_ALREADY_SENT` as an empty page. */
function canChange(context: Context): boolean {
  if (context.finalized !== true || !canCopy(context.res)) {
    return false;
  }
  const { res } = context;
  return !isDirect(context) && !res.bodyUsed && res.body?.locked !== true;
}

/** Changes a copy, since the fields may be immutable, or those of many responses. */
function append(context: Context, name: string, value: string): void {
  replace(context, copyResponse(context.res));
  context.res.headers.append(name, value);
}
