/**
 * Frames over a `MessagePort`, a `Worker`, or whatever posts messages.
 *
 * A message is `{ tidecache: Uint8Array }`, its buffer transferred. `{ tidecache: null }` closes
 * the link, and other messages are ignored. Messages of one session cannot be told from those of
 * the next, so a port that is lost is not used again: the next epoch brings new ports.
 */

import type { Endpoint } from './addresses.js';
import { ORDERED, type Session } from './link-session.js';

/** Opens a session over a port. */
export function openPort(session: Session, { port }: Extract<Endpoint, { kind: 'port' }>): void {
  const send = (frame: Uint8Array): void => {
    port.postMessage({ tidecache: frame }, [frame.buffer]);
  };
  // A port does not say what is still unsent.
  session.up({ send, buffered: () => 0 }, ORDERED);
  if (session.isOver) {
    return;
  }
  const listening = port as ListenablePort;
  const detach = listen(listening, {
    message(data) {
      const frame = (data as { readonly tidecache?: unknown } | null | undefined)?.tidecache;
      if (frame !== undefined) {
        session.receive(frame);
      }
    },
    end() {
      session.end();
    },
  });
  session.close = () => {
    detach();
    port.postMessage({ tidecache: null });
  };
  // A `MessagePort` holds messages back until it is started.
  listening.start?.();
}

/** The two interfaces by which ports are listened to. */
export interface ListenablePort {
  addEventListener?(name: string, listener: (event: { readonly data?: unknown }) => void): void;
  removeEventListener?(name: string, listener: (event: { readonly data?: unknown }) => void): void;
  on?(name: string, listener: (data: unknown) => void): void;
  off?(name: string, listener: (data: unknown) => void): void;
  start?(): void;
}

/** Events after which no messages come: of ports, and of Node's workers. */
const ENDS = ['close', 'exit', 'messageerror'];

/** Listens to a port, and returns a function that stops it. */
export function listen(
  port: ListenablePort,
  { message, end }: { message(data: unknown): void; end(): void },
): () => void {
  if (port.addEventListener !== undefined) {
    const onEvent = ({ data }: { readonly data?: unknown }): void => {
      message(data);
    };
    port.addEventListener('message', onEvent);
    ENDS.forEach((name) => port.addEventListener?.(name, end));
    return () => {
      port.removeEventListener?.('message', onEvent);
      ENDS.forEach((name) => port.removeEventListener?.(name, end));
    };
  }
  port.on?.('message', message);
  ENDS.forEach((name) => port.on?.(name, end));
  return () => {
    port.off?.('message', message);
    ENDS.forEach((name) => port.off?.(name, end));
  };
}
