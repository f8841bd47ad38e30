/**
 * What is added to a request after the cache has looked it up: by the wrapped function, a
 * dispatcher, an agent or a plugin. The cache cannot know what the next caller would get added, and
 * any of it may say who the user is. So such a response is not stored, unless `partition` names the
 * user, or a list names the addition as harmless.
 *
 * Another host counts too, since a mirror cannot be told from the host of a tenant.
 */

import { warnOnce } from '../../base/warning.js';
import { isForAllKeys, namesUser } from '../rules/api-keys.js';
import {
  fieldOf,
  headBlock,
  headPairs,
  headRecord,
  headText,
  members,
  seesCookies,
} from '../rules/fields.js';
import { isHarmlessAddition } from '../rules/harmless.js';
import type { RequestFilter } from '../rules/request-fields.js';
import type { RequestHead, ResponseHead, Rules } from '../rules/rules.js';
import type { HttpConfig, StrategyConfig } from '../storage/options.js';
import { ORDER, type StoredRecord } from '../storage/record.js';
import type { CacheState } from './cache-state.js';
import type { Answer, Network } from './network.js';
import { comparableUrl, hidesRequests, parseUrl, Watch, type Sent } from './sent-requests.js';

/** The most keys and the most origins that a cache remembers. */
const REMEMBERED_MAX = 1_000;

/** The parts of an exchange that are used here. */
interface Lookup {
  readonly config: StrategyConfig;
  readonly head: RequestHead;
  readonly isListed: boolean;
  readonly isPartitioned: boolean;
  readonly isWrapped: boolean;
  readonly key: string;
  readonly request: Request;
  readonly rules: Rules;
  readonly state: CacheState;
  readonly visitor: object | undefined;
  now(): number;
}

/** What was added to the requests for one response. */
interface Additions {
  /** The names of the fields. */
  readonly names: readonly string[];
  /** Whether the host, the path or the query is another. */
  readonly changesUrl: boolean;
  /** Whether some of its requests could not be told from those of others. */
  readonly isUnknown: boolean;
  /** Whether the runtime has hidden a request that may have got a token. */
  readonly isHidden: boolean;
  /** Whether it is from the call's own requests. Otherwise it may be from a concurrent one. */
  readonly isOwn: boolean;
}

/** Where a cache has seen credentials being added. */
interface Memory {
  /** A response that a guest gets for one of these keys would also answer the users. */
  readonly keys: Set<string>;
  /** An earlier start may have stored a user's response from these, as versions up to 0.13.0 do. */
  readonly origins: Set<string>;
}

const additionsOf = /* @__PURE__ */ new WeakMap<Response, Additions>();
/** The last result of {@link namesThatCount} for a request. All calls for its URL ask for it. */
const counted = /* @__PURE__ */ new WeakMap<object, { filter: RequestFilter; names: string[] }>();
const memories = /* @__PURE__ */ new WeakMap<CacheState, Memory>();

const isCredential = (name: string): boolean => name === 'authorization' || name === 'cookie';

const fieldsIn = (headers: Headers): Sent['fields'] => headRecord(headText(headers));

/** Returns the names of the fields that may change a response, if they are added. */
function namesThatCount(fields: Sent['fields'], filter: RequestFilter): string[] {
  const known = counted.get(fields);
  if (known?.filter === filter) {
    return known.names;
  }
  const credentials = Object.keys(fields).filter((name) => filter.isCredential(name));
  const others = filter.fieldsOf(fields).map(([name]) => name);
  const names = [...credentials, ...others.filter((it) => !isHarmlessAddition(it, fields[it]!))];
  counted.set(fields, { filter, names });
  return names;
}

/** Returns the names of the fields that may change a response, and that `given` lacks. */
function addedTo(given: Sent['fields'], sent: Sent['fields'], filter: RequestFilter): string[] {
  return namesThatCount(sent, filter).filter((name) => given[name] !== sent[name]);
}

/**
 * Returns the header lines of a strategy's `fetchOptions` that may change a response. They are
 * known before the lookup, so a private cache treats them as the request's own.
 */
export function optionLines(cache: HttpConfig, { fetchOptions }: StrategyConfig): string {
  if (fetchOptions?.headers === undefined || cache.shared || !seesCookies()) {
    return '';
  }
  const fields = fieldsIn(new Headers(fetchOptions.headers));
  return headBlock(namesThatCount(fields, cache.appFilter!).map((name) => [name, fields[name]!]));
}

/** Whether nothing but the request itself keeps users apart. A browser has one user. */
const isWatched = ({ isPartitioned, isListed, visitor }: Lookup): boolean =>
  !isPartitioned && !isListed && visitor === undefined && seesCookies();

/** Returns `network`, and notes for each response what was added to its request. */
export function watched(exchange: Lookup, network: Network): Network {
  const { head, request, state } = exchange;
  if (!isWatched(exchange) || !/^(GET|HEAD|POST)$/.test(request.method)) {
    return network;
  }
  return async (outgoing) => {
    // The last line of a name wins, as that of `fetchOptions` does when the request is sent.
    const given = Object.fromEntries(headPairs(head.headers));
    const filter = state.config.appFilter!;
    const url = comparableUrl(head.url);
    const watch = new Watch(request.method, url, (fields) => addedTo(given, fields, filter));
    const response = await watch.run(() => network(outgoing));
    // A mock may return anything.
    if (Object(response) === response) {
      judge(exchange, watch, outgoing, response);
    }
    return response;
  };
}

/** Notes what was added for a response. */
function judge(exchange: Lookup, watch: Watch, outgoing: Request, response: Response): void {
  const { hasPlainRequest, unexplained } = watch;
  const own = ownRequests(watch, response);
  // Every runtime shows the URL of the response, and what was set on the request itself.
  const ownFields = [fieldsIn(outgoing.headers), ...own.map(({ fields }) => fields)];
  const ownNames = ownFields.flatMap(watch.addedIn);
  const urls = own.map(({ url }) => url);
  // After a redirect, the later URLs are the origin's choice.
  const asked = response.redirected
    ? urls.slice(0, hasPlainRequest ? 0 : 1)
    : [...urls, parseUrl(response.url)];
  const changesUrl =
    asked.some((url) => url !== undefined && differs(exchange, watch.url, url)) ||
    hasOtherHost(exchange, watch, response);
  const names = [...new Set([...ownNames, ...unexplained])];
  const isUnknown = hasLostTrack(watch, response);
  const isHidden = mayHideToken(exchange, watch, response);
  if (names.length > 0 || changesUrl || isUnknown || isHidden) {
    const isOwn = changesUrl || ownNames.length > 0 || !hasPlainRequest;
    additionsOf.set(response, { names, changesUrl, isUnknown, isHidden, isOwn });
  }
  if (!hasPlainRequest && ownNames.some((name) => isCredential(name) || namesUser(name))) {
    remember(exchange, watch.url.origin);
  }
}

/** Returns the requests in a call's context that may have led to its response. */
function ownRequests({ hasPlainRequest, inContext, url }: Watch, { redirected }: Response): Sent[] {
  // The function may also fetch other things, such as its settings.
  const isDirect = hasPlainRequest && !redirected;
  return isDirect ? inContext.filter((sent) => sent.url.pathname === url.pathname) : inContext;
}

/**
 * Whether the application's function has sent a request that nobody can see. Only a response from
 * the network has a URL. A `shared` cache is told that its responses are for everybody.
 */
function mayHideToken({ isWrapped, state }: Lookup, watch: Watch, { url }: Response): boolean {
  const isUnseen = isWrapped && !watch.hasPlainRequest && Boolean(url) && hidesRequests();
  return isUnseen && !state.config.shared && state.config.appFilter!.isCredential('authorization');
}

/** Whether a queue has sent a request of the call in another context, and for another URL. */
function hasLostTrack(watch: Watch, { redirected, url }: Response): boolean {
  const { hasPlainRequest, hasSeenPath, inContext, unexplained } = watch;
  if (!hasPlainRequest) {
    return hasSeenPath && inContext.length === 0 && unexplained.size === 0;
  }
  const final = redirected ? parseUrl(url) : undefined;
  const isSeen = inContext.some((sent) => sent.url.pathname === final?.pathname);
  return final !== undefined && !isSeen && !watch.hasTargetOf(final);
}

/** Whether a URL has another path or a further parameter. A proxy may map paths as it likes. */
function differs({ config, state }: Lookup, given: URL, sent: URL): boolean {
  if (sent.pathname !== given.pathname && !state.config.shared) {
    return true;
  }
  const isNew = ([name, value]: [string, string]): boolean =>
    !given.searchParams.getAll(name).includes(value);
  return sent.search !== given.search && !config.ignoreSearch && [...sent.searchParams].some(isNew);
}

/**
 * Whether the first request or the response is of another host. After a redirect, later hosts are
 * the origin's choice. A proxy may map hosts as it likes.
 */
function hasOtherHost({ head, state }: Lookup, watch: Watch, response: Response): boolean {
  const { inContext, plainUrl, url } = watch;
  const first = plainUrl ?? inContext.find((sent) => sent.url.pathname === url.pathname)?.url;
  const last = response.redirected ? undefined : parseUrl(response.url);
  // The scheme of a sent request is not known, so its default port may be spelled out.
  const given = [url.host, `${url.host}:443`, fieldOf(head.headers, 'host')];
  return !state.config.shared && [first, last].some((it) => it && !given.includes(it.host));
}

function remember({ key, state }: Lookup, origin: string): void {
  if (state.config.shared) {
    return;
  }
  const memory = memories.get(state) ?? { keys: new Set(), origins: new Set() };
  memories.set(state, memory);
  for (const [recent, name] of [[memory.keys, key] as const, [memory.origins, origin] as const]) {
    recent.delete(name);
    if (recent.add(name).size > REMEMBERED_MAX) {
      recent.delete(recent.values().next().value!);
    }
  }
}

/** Whether a response of an earlier start may have been fetched with added credentials. */
export function mayHaveHadAdditions(state: CacheState, record: StoredRecord): boolean {
  const origins = record[ORDER] === undefined ? memories.get(state)?.origins : undefined;
  return origins?.has(new URL(record.url).origin) === true && !isForAllKeys(record);
}

/**
 * Returns why additions forbid storing the answer, or `''`. `head` is what would be stored.
 * Warns if the additions are the call's own.
 */
export function additionRefusal(exchange: Lookup, answer: Answer, head: ResponseHead): string {
  const additions = additionsOf.get(answer.response);
  if (additions === undefined) {
    const wasAdded = memories.get(exchange.state)?.keys.has(exchange.key) === true;
    return wasAdded && isWatched(exchange) && !isForAllKeys(head)
      ? refusalFor('credentials, for other callers of the URL', true)
      : '';
  }
  const { changesUrl, isUnknown, isHidden, isOwn } = additions;
  const names = additions.names.filter((name) => matters(exchange, name, head));
  if (names.length > 0) {
    return refusalFor(`the header ${names[0]!}`, isOwn);
  }
  if (changesUrl) {
    return refusalFor('its own host, path or query to the URL', isOwn);
  }
  if (isHidden && !isForAllKeys(head)) {
    warnOnce(
      'a response was not stored, because this runtime does not show whether the wrapped ' +
        "function adds a token. Pass fetch itself, or return the user's id from partition. If " +
        "the function adds no token of a user, pass ignoreHeaders: ['authorization']",
    );
    return 'the wrapped function may have added a token that this runtime hides; set partition';
  }
  return isUnknown ? refusalFor('a token to a queued request', false) : '';
}

/** Whether a response could not answer everybody if its request had shown this field. */
function matters(exchange: Lookup, name: string, response: ResponseHead): boolean {
  const { config, head, rules, state } = exchange;
  const vary = members(fieldOf(response.headers, 'vary')?.toLowerCase());
  if (vary.includes(name) && !config.ignoreVary) {
    return true;
  }
  if (state.config.shared) {
    const request = { ...head, headers: `${head.headers}${name}:added\n` };
    return isCredential(name) && rules.storable(request, response, exchange.now()).isOfUser;
  }
  return !isForAllKeys(response) && (isCredential(name) || !config.ignoreVary);
}

function refusalFor(addition: string, warns: boolean): string {
  if (warns) {
    warnOnce(
      `a response was not stored, because the wrapped function has added ${addition}. If that ` +
        "depends on the user, return the user's id from partition. A header that is the same " +
        'for all users can be named in ignoreHeaders. Return a constant from partition only if ' +
        'all callers may get the same responses',
    );
  }
  return `the wrapped function may have added ${addition}; set partition`;
}
