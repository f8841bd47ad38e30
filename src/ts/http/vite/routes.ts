/** The routes of a generated worker, and their checks. */

import { describe, outOfRange, wrongType } from '../../base/errors.js';
import { checkNames } from '../../base/options.js';
import { isA } from '../../base/platform.js';
import type { BuiltRoute } from '../worker/built-routes.js';
import type { StrategyOptions } from '../rules/types.js';
import { checkOpaque, MAX_BYTES, readStrategy, STRATEGY_NAMES } from '../storage/options.js';
import { refuseWorkboxRoute } from './migration.js';

/** Stands for the site's origin, which a build does not know. */
export const ORIGIN = 'https://x.invalid';

/** What a request is for: the values of `request.destination` that a worker can see. */
type Destination =
  | 'image'
  | 'font'
  | 'script'
  | 'style'
  | 'audio'
  | 'video'
  | 'track'
  | 'document'
  | 'iframe'
  | 'frame'
  | 'worker'
  | 'sharedworker'
  | 'audioworklet'
  | 'paintworklet'
  | 'json'
  | 'text'
  | 'manifest'
  | 'xslt'
  | '';

/**
 * A route of a generated worker, with the options of its strategy. A function as `match`, plugins
 * and `HttpSemantics` need your own worker.
 *
 * The cache of these routes has the `name` `'-'`. To remove responses, a page calls `purge` on
 * `createCache({ name: '-' })`, from `tidecache/http/lite`.
 */
export interface WorkerRoute extends Omit<StrategyOptions, 'plugins'> {
  /**
   * A path such as `'/api/*'`, a whole URL with `*`, or a `RegExp` for the whole URL. With a
   * `RegExp`, requests without a route start the worker too.
   *
   * Browsers stop an idle worker, and the next request waits for it to start. In Chromium, a
   * generated worker lets requests that it would not answer go straight to the network. To benefit
   * from that:
   *
   * - Write each `match` as a string with a fixed host. One `RegExp` sends all requests through the
   *   worker, and so does the option `importScripts`.
   * - Begin a pattern with a folder: write `'/images/*.png'` rather than `'/*.png'`.
   * - Keep your API out of the folders that have precached files, and keep the top level of the
   *   build to 50 files and folders.
   * - With the command or `writeServiceWorker`, set the option `hashed`.
   * @defaultValue with `destination`, every URL, like a `RegExp`
   */
  readonly match?: string | RegExp | undefined;
  /**
   * What the requests are for, as in `request.destination`: `'image'`, or a list such as
   * `['script', 'style']`. It is `''` for `fetch()`. With `match`, a request has to fit both.
   * Without it, the route also gets the requests to other origins.
   * @defaultValue any
   */
  readonly destination?: Destination | readonly Destination[] | undefined;
  /** The name of the strategy. */
  readonly strategy:
    'CacheFirst' | 'CacheOnly' | 'NetworkFirst' | 'NetworkOnly' | 'StaleWhileRevalidate';
  /** The method of its requests, such as `'POST'`. @defaultValue GET and HEAD */
  readonly method?: string | undefined;
}

const STRATEGIES: readonly WorkerRoute['strategy'][] = [
  'CacheFirst',
  'CacheOnly',
  'NetworkFirst',
  'NetworkOnly',
  'StaleWhileRevalidate',
];
const DESTINATIONS: readonly string[] = [
  ...['image', 'font', 'script', 'style', 'audio', 'video', 'track', 'document', 'iframe', 'frame'],
  ...['worker', 'sharedworker', 'audioworklet', 'paintworklet', 'json', 'text', 'manifest', 'xslt'],
  '',
];
/** The options of `fetch` that are data and fit every request. */
const FETCH_NAMES = [
  'cache',
  'credentials',
  'headers',
  'mode',
  'priority',
  'redirect',
  'referrerPolicy',
];
/** A path without a query, or a URL with a path; neither has the syntax of RegExps or globs. */
export const PATTERN = /^(?!.*([\\{#]|\s$))(\/(?!\/)[^?]*$|https?:\/\/.*[/*])/;

/** Returns the checked routes. */
export function readRoutes(given: readonly WorkerRoute[]): BuiltRoute[] {
  if (!Array.isArray(given)) {
    throw wrongType(`routes is ${describe(given)}; pass an array of { match, strategy }`);
  }
  const routes = Array.from(given as readonly WorkerRoute[], (route, at) => {
    try {
      return readRoute(route);
    } catch (error) {
      const make = error instanceof RangeError ? outOfRange : wrongType;
      throw make(`routes[${at}]: ${(error as Error).message}`);
    }
  });
  for (const { config } of routes) {
    const sharing = routes.filter((other) => other.config.cacheName === config.cacheName);
    const limits = (name: 'maxBytes' | 'maxEntries'): number[] => [
      ...new Set(sharing.flatMap((other) => other.config[name] ?? [])),
    ];
    if (limits('maxBytes').length > 1 || limits('maxEntries').length > 1) {
      throw outOfRange(
        `two routes set different limits for '${config.cacheName}'; change one cacheName`,
      );
    }
    checkOpaque(config, limits('maxBytes')[0] ?? MAX_BYTES);
  }
  return routes;
}

function readRoute(route: WorkerRoute): BuiltRoute {
  const names = STRATEGY_NAMES.filter((name) => name !== 'plugins');
  refuseWorkboxRoute(route);
  checkNames(route, ['match', 'destination', 'strategy', 'method', ...names]);
  const { match: given, destination, strategy, method, ...options } = route;
  const destinations = destination === undefined ? undefined : readDestinations(destination);
  const match = destinations && given === undefined ? /^/ : given;
  if (!isMatch(match)) {
    throw wrongType(
      `match is ${describe(match)}; pass a path such as '/api/*', a URL such as ` +
        "'https://cdn.example/*', or a RegExp without quotes. For a kind of request, write " +
        "destination: 'image' instead. A function needs your own worker",
    );
  }
  if (!STRATEGIES.includes(strategy)) {
    throw wrongType(`strategy is ${describe(strategy)}; pass one of '${STRATEGIES.join("', '")}'`);
  }
  if (method !== undefined && !(typeof method === 'string' && /^[A-Z]+$/.test(method))) {
    throw wrongType(`method is ${describe(method)}; pass one name in capitals, such as 'POST'`);
  }
  if (options.cacheName === 'precache') {
    throw outOfRange("cacheName is 'precache', which is reserved; pass another name");
  }
  if (options.fetchOptions !== undefined) {
    options.fetchOptions = readFetchOptions(options.fetchOptions);
  }
  const name = given === undefined ? `for '${destinations!.join("', '")}'` : undefined;
  const config = readStrategy(strategy, options);
  return { name, match: encoded(match), method, destinations, config };
}

const isMatch = (match: unknown): match is string | RegExp =>
  typeof match === 'string' ? PATTERN.test(match) : isA(match, 'RegExp');

function readDestinations(given: Destination | readonly Destination[]): Destination[] {
  const list = [given].flat();
  const wrong = list.filter((one) => !DESTINATIONS.includes(one));
  if (list.length === 0 || wrong.length > 0) {
    throw wrongType(
      `destination has ${list.length === 0 ? 'no value' : describe(wrong[0])}; pass one or more ` +
        `of '${DESTINATIONS.join("', '")}'`,
    );
  }
  return list;
}

/** Returns a match in which spaces and other than ASCII characters are escaped, as in URLs. */
export const encoded = (match: string | RegExp): string | RegExp =>
  typeof match === 'string' ? match.replace(/[^!-~]/gu, encodeURIComponent) : match;

/** Returns the options as plain data. The constructor of `Request` checks their values. */
function readFetchOptions(options: RequestInit): RequestInit {
  checkNames(options, FETCH_NAMES);
  const headers: [string, string][] = [];
  new Request('https://a.example', options).headers.forEach((value, name) =>
    headers.push([name, value]),
  );
  return { ...options, ...(options.headers && { headers }) };
}
