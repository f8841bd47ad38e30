/** The globals of a service worker, which the types of a page lack. */

/** The used part of a service worker's events. */
export interface WorkerEvent {
  readonly request: Request;
  readonly clientId: string;
  readonly resultingClientId: string;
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
  get(id: string): Promise<object | undefined>;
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

/** Whether this worker is a new version. Without `serviceWorker`, any new version counts. */
export function isInstalling(): boolean {
  const { serviceWorker, registration } = globalThis as {
    serviceWorker?: ServiceWorker;
    registration?: ServiceWorkerRegistration;
  };
  return ['parsed', 'installing'].includes(
    (serviceWorker ?? registration?.installing)?.state ?? '',
  );
}
