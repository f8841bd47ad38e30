/**
 * Transports with a response for each frame: any object with `request(frame, { signal })`, and
 * `POST {url}/v1/frames`.
 *
 * A few frames are under way at a time; requests made meanwhile go with the next. Such a link is up
 * as soon as there is a token, since nothing is connected: if the node is down, the greeting fails.
 * A function that gives the token is called again when the node rejects it.
 *
 * The server is not trusted: a body is read up to the longest valid response, and redirects are not
 * followed, since they would send the token to another server.
 */

import type { Endpoint } from './addresses.js';
import { readBody } from './bytes.js';
import { tlsFailure } from './cluster-errors.js';
import {
  ALONE,
  ALONE_WITH_PUSHES,
  ANSWER_BYTES_MAX,
  ANSWERED,
  askToken,
  BUSY,
  bytesOf,
  FAILED,
  LATE,
  lockedOut,
  LOST,
  NO_AUTH,
  NO_PERM,
  type SessionListener,
  type Session,
} from './link-session.js';
import { startTimeout } from './timeout.js';
import type { Transport } from './types.js';

/** The outcome of a frame. */
type FrameReply = readonly [status: number, bytes?: Uint8Array];

/** How many frames are under way at a time: a browser opens six connections to a server. */
const UNDER_WAY_MAX = 4;

/** How much is read of an error response; a node sends one line. */
const ERROR_BYTES_MAX = 4096;

/** The outcomes by status, for responses without replies. */
const STATUSES: Readonly<Record<number, number>> = {
  401: NO_AUTH,
  403: NO_PERM,
  429: BUSY,
  503: BUSY,
};

/** Opens a session over HTTP. */
export async function openFetch(
  session: Session,
  { url }: Extract<Endpoint, { kind: 'fetch' }>,
): Promise<void> {
  const token = await askToken(session.host);
  const headers: Record<string, string> = { 'content-type': 'application/vnd.tidecache.resp3' };
  if (token !== undefined) {
    headers['authorization'] = `Bearer ${token}`;
  }
  carry(session, ALONE, LATE, async (body, signal) => {
    const response = await fetch(`${url}/v1/frames`, {
      method: 'POST',
      headers,
      body: body as Uint8Array<ArrayBuffer>,
      signal,
      // Edge workers do not know `error`. With `manual` a redirect never has the status 200.
      redirect: 'manual',
    });
    const { status } = response;
    // The connection is not reused before the body was read, also that of an error.
    const bytes = await readBody(response, status === 200 ? ANSWER_BYTES_MAX : ERROR_BYTES_MAX);
    if (status === 429) {
      session.refusal = lockedOut();
    }
    return status === 200 && bytes !== undefined && bytes.length > 0
      ? [ANSWERED, bytes]
      : [STATUSES[status] ?? FAILED];
  });
}

/** Opens a session over a transport of the application. */
export function openTransport(
  session: Session,
  { transport }: Extract<Endpoint, { kind: 'transport' }>,
): void {
  const kind = hasPushes(transport) ? ALONE_WITH_PUSHES : ALONE;
  // No check replaces it, so it must not count as silent beyond its requests.
  carry(session, kind, FAILED, async (frame, signal) => {
    const bytes = bytesOf(await transport.request(frame, { signal }));
    return bytes === undefined ? [FAILED] : [ANSWERED, bytes];
  });
}

/**
 * Passes the pushes of an application's transport to the client while `isKept` returns true: later
 * the number may be another node's. The listener cannot be removed.
 */
export function listenToPushes(
  transport: Transport,
  host: SessionListener,
  node: number,
  isKept: () => boolean,
): void {
  if (hasPushes(transport)) {
    try {
      transport.onPush?.((frame) => {
        const bytes = isKept() ? bytesOf(frame) : undefined;
        if (bytes !== undefined) {
          host.pushed(node, bytes);
        }
      });
    } catch {
      // The transport has no pushes.
    }
  }
}

/** Whether an application's transport passes on pushes. */
export function hasPushes(transport: Transport): boolean {
  try {
    return typeof transport.onPush === 'function';
  } catch {
    return false;
  }
}

/** Opens a session on which `ask` sends a frame and resolves with its outcome, else `late`. */
function carry(
  session: Session,
  kind: number,
  late: number,
  ask: (frame: Uint8Array, signal: AbortSignal) => Promise<FrameReply>,
): void {
  const underWay = new Set<AbortController>();
  let [number, bytes] = [0, 0];
  session.close = () => {
    for (const controller of underWay) {
      controller.abort();
    }
  };
  const send = async (frame: Uint8Array): Promise<void> => {
    const [at, { length }] = [number++, frame];
    const controller = new AbortController();
    underWay.add(controller);
    bytes += length;
    const answer = ask(frame, controller.signal).catch((error: unknown): FrameReply => {
      session.refusal = tlsFailure(error) ?? session.refusal;
      return [LOST];
    });
    const [status, replies] = await new Promise<FrameReply>((resolve) => {
      const cancel = startTimeout(session.host.longestMs(), () => {
        controller.abort();
        resolve([late]);
      });
      void answer.then(resolve).finally(cancel);
    });
    underWay.delete(controller);
    bytes -= length;
    session.answer(at, status, replies);
  };
  session.up(
    {
      send(frame) {
        void send(frame);
      },
      buffered: () => bytes,
      isReady: () => underWay.size < UNDER_WAY_MAX,
    },
    kind,
  );
}
