/** The globals of a service worker, which the types of a page lack. */

/** The used part of a service worker's events. */
export interface WorkerEvent {
  readonly request: Request;
  readonly data?: unknown;
  /** Only Chromium has it. */
  readonly isReload?: boolean;
  waitUntil(work: Promise<unknown>): void;
  respondWith(response: Promise<Response>): void;
  addRoutes?(routes: object[]): Promise<void>;
}

/** The type of `addEventListener`. */
export type AddListener = (type: string, listener: (event: WorkerEvent) => void) => void;

/** The type of `clients`. */
export interface Clients {
  claim(): Promise<void>;
  matchAll(): Promise<
    { url: string; frameType: string; navigate(url: string): Promise<unknown> }[]
  >;
}

/** Returns the fields of a message, whose data may be anything. */
export const messageOf = ({ data }: WorkerEvent): Partial<Record<'type' | 'user', string>> =>
  Object(data) as object;

/** Whether this is a browser with a network. The host may still be unreachable. */
export const isOnline = (): boolean =>
  (globalThis.navigator as Navigator | undefined)?.onLine === true;
