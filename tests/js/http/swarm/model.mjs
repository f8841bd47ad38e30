/**
 * The model of the responses that a caller may get, by the rules of docs/http/fetch.md. It does not
 * know what is stored. It traces each response back to the replies of the origin.
 *
 * A *visit* is a call with its strategy. It is *calm* if nothing overlaps with it. The *head* of a
 * response is the reply that its headers come from.
 */
import { Fault } from '../../../lib/swarm.mjs';
import { identityOf, spanOf, variantOf } from './origin.mjs';
import { PLUGINS, SITE } from './plans.mjs';

/** When an `older` reply may answer, although the same request has got a `newer` version. */
const OLDER_IS_ACCEPTED = {
  // "Limits": "After the origin has changed its `Vary`, a response from before can still answer".
  'after a change of Vary they are two variants, each with its own lifetime': (older, newer) =>
    older.vary !== newer.vary,
  // "Strategies": "the other strategies store only status 200".
  'a named strategy stores no part, and keeps its whole copy for offline use': (_, newer) =>
    newer.status === 206 && newer.visit.strategy.kind !== 'HttpSemantics',
  // `cacheWillUpdate`: "If its result is not stored, an older stored response stays."
  'a response that is refused after cacheWillUpdate removes nothing': (_, newer, config) =>
    config.shared &&
    isOfOneUser(newer) &&
    config.plugins?.some((name) => PLUGINS[name].cacheWillUpdate),
};

const acceptsOlder = (older, newer, config) =>
  Object.values(OLDER_IS_ACCEPTED).some((accepts) => accepts(older, newer, config));
/** Returns a text for the headers of a call that are not ignored, other than its credentials. */
const keysOf = ({ apiKey, account, language, skin }) =>
  [apiKey, account, language, skin].some(Boolean) ? `${apiKey} ${account} ${language} ${skin}` : '';
const showsUser = (call) => call.cookie || call.authorization || call.apiKey || call.account;
const isForAllKeys = ({ control }) => /public/.test(control) && !/max-age=0/.test(control);
const secondsOf = (name, control) => Number(RegExp(`${name}=(\\d+)`).exec(control)?.[1] ?? 0);
const placeOf = ({ call, strategy }) => `${strategy.cacheName} ${call.path}`;

/** Returns a text that is the same for visits that ask for the same response. */
export const nameOf = (visit) =>
  [placeOf(visit), identityOf(visit.call), variantOf(visit.call, 'language, skin')].join();

/** Whether a shared cache may refuse a reply because of its user. */
function isOfOneUser({ control, visit: { call } }) {
  const lacksLifetime = !/max-age=[1-9]/.test(control);
  const isForCookie = call.cookie && lacksLifetime;
  return call.getsCookie || call.authorization || isForCookie || /private/.test(control);
}

/** Whether the whole body of a reply has reached the cache, with nothing else in progress. */
function isDelivered({ status, visit: { call, strategy, isCalm } }) {
  const isDisturbed = call.leaves || call.failure || call.method || call.mode === 'no-store';
  return isCalm && status <= 206 && !isDisturbed && strategy.kind !== 'NetworkOnly';
}

export class Model {
  #config;
  #origin;
  #clock;
  #removals = [];
  /** The bodies of calm hits, by `nameOf`, and how many replies their page had by then. */
  #hits = new Map();
  /** For each body, the last reply whose headers were certainly stored with it. */
  #storedHeads = new Map();

  constructor(config, origin, clock) {
    this.#config = config;
    this.#origin = origin;
    this.#clock = clock;
  }

  /** Notes that a removal has ended. `filter` is that of `purge`, or has a `partition`. */
  noteRemoval(begunAt, filter = { prefix: SITE }) {
    this.#removals.push({ ...filter, begunAt, endedAt: this.#clock.tick() });
  }

  /** Throws a `Fault` unless a visit may get this response. `text` is unset if it was not read. */
  check(visit, { status, headers }, text) {
    const { replies } = this.#origin;
    const [head, body] = ['x-head', 'x-body'].map((name) => replies[headers.get(name)]);
    const cacheStatus = headers.get('cache-status');
    const got = { visit, status, headers, text, head, body, isHit: /;hit/.test(cacheStatus) };
    const expect = (isTrue, rule) => {
      if (isTrue) return;
      const from = { head: head?.visit.step, body: body?.visit.step };
      throw new Fault(rule, { step: visit.step, call: visit.call, status, cacheStatus, from });
    };
    if (head) this.#checkPrivacy(got, expect);
    this.#checkCookies(got, expect);
    this.#checkStatus(got, expect);
    if (body && status <= 206) {
      checkContent(got, expect);
      this.#checkCurrent(got, expect);
      if (got.isHit && visit.isCalm) this.#checkOneVersion(got, expect);
    }
    if (got.isHit) this.#checkAge(got, expect);
    if (this.#mustHit(visit)) expect(got.isHit, 'a fresh response is a hit');
  }

  /**
   * Throws a `Fault` if overlapping requests like the visit `first` have caused too many downloads.
   * They share one, and each removal adds at most two.
   */
  checkDownloads(first, replies, removals) {
    const { maxBytes, maxEntries, limits } = this.#config;
    const { strategy, reply } = first;
    const page = replies[0];
    // "Strategies": the others ask the origin for each request, or never. A timeout ends a wait.
    const waits = /Semantics|CacheFirst/.test(strategy.kind) && !strategy.networkTimeoutSeconds;
    // "Protect the origin": after a response that was not stored, requests do not wait.
    const isStorable = page && this.#isStorable(page);
    // storage.md: a full cache may refuse a response.
    const mayBeFull = maxBytes || maxEntries || limits;
    if (!waits || mayBeFull || !reply || !isStorable) return;
    if (replies.length > 1 + 2 * removals) {
      const statuses = replies.map(({ status }) => status);
      throw new Fault('overlapping requests share a download', { step: first.step, statuses });
    }
  }

  #checkPrivacy({ visit, head, body = head }, expect) {
    // The origin may have confirmed the body for this user, or have made it public since.
    const isAllowed = (reply) => reply.etag === body.etag && this.#mayGet(visit, reply);
    expect(this.#origin.replies.some(isAllowed), 'a body stays with its user');
    expect(this.#mayGet(visit, head), 'a head stays with its user');
    expect(placeOf(body.visit) === placeOf(visit), 'a response stays with its URL and cacheName');
    expect(this.#isSameVariant(visit, body), 'Vary is obeyed');
  }

  #checkCookies({ visit, head, headers, isHit }, expect) {
    const { shared, permissive } = this.#config;
    const cookies = headers.getSetCookie().map((one) => this.#origin.replies[one.split('=')[1]]);
    const keepsCookies = (shared && permissive) || this.#partitionOf(visit) !== undefined;
    for (const reply of cookies) {
      const isAllowed = reply.visit === visit || (keepsCookies && this.#isSameUser(visit, reply));
      expect(isAllowed, 'a cookie stays with its user');
    }
    if (head && !isHit && visit.call.getsCookie) {
      expect(cookies.includes(visit.reply), 'a caller gets the cookie that it has caused');
    }
  }

  #checkStatus({ visit: { call, strategy, etag, mayFail }, status, headers, head }, expect) {
    const causes = {
      200: head,
      206: head && call.range,
      304: !call.range && etag === headers.get('etag'),
      416: call.range,
      503: mayFail,
      504: strategy.kind === 'CacheOnly',
    };
    expect(causes[status], 'a status has a cause');
  }

  #checkCurrent({ visit, head, body }, expect) {
    const ended = this.#removals.filter(({ endedAt }) => endedAt < visit.begunAt);
    const removes = (reply) => ended.some((removal) => this.#removes(removal, reply));
    // A 304 may have replaced the tags in the headers. The strategy's tags stay with the body.
    const tags = [...(head === body ? body.tags : []), ...(body.visit.strategy.tags ?? [])];
    expect(!removes({ ...body, tags }), 'a removed response stays removed');
    for (const later of [head, this.#storedHeads.get(body) ?? body]) {
      if (later !== body) expect(!removes(later), 'purge finds the tags of a 304');
    }
    const mayBeRefused = this.#config.shared && (isOfOneUser(head) || isOfOneUser(body));
    if (visit.isCalm && !mayBeRefused) this.#storedHeads.set(body, head);

    const name = nameOf(visit);
    for (const newer of this.#repliesBefore(visit)) {
      const isNewer = newer.version > body.version && newer.visit.step > body.visit.step;
      if (isNewer && isDelivered(newer) && nameOf(newer.visit) === name) {
        expect(acceptsOlder(body, newer, this.#config), `a ${newer.status} removes older versions`);
      }
    }
  }

  /** Whatever has overlapped before, hits with no reply in between have the same version. */
  #checkOneVersion({ visit, body }, expect) {
    const replies = this.#repliesBefore(visit).length;
    const last = this.#hits.get(nameOf(visit));
    this.#hits.set(nameOf(visit), { body, replies });
    if (last?.replies === replies && last.body !== body) {
      const [older, newer] = [last.body, body].sort((a, b) => a.version - b.version);
      const isAccepted =
        older.version === newer.version || acceptsOlder(older, newer, this.#config);
      expect(isAccepted, 'stored ranges have one version');
    }
  }

  #checkAge({ visit: { call, strategy, mayFail }, headers, head, body }, expect) {
    const { kind, maxAgeSeconds = Infinity } = strategy;
    const age = (this.#clock.now() - Date.parse(headers.get('date'))) / 1000;
    const windows = call.failure ? ['revalidate', 'if-error'] : ['revalidate'];
    const staleSeconds = Math.max(...windows.map((name) => secondsOf(name, head.control)));
    const lifetime = secondsOf('max-age', head.control) + staleSeconds;
    expect(body.control !== 'no-store', 'no-store is obeyed');
    // `maxAgeSeconds`: with `HttpSemantics`, `force-cache` "still gets a response of any age".
    if (kind !== 'HttpSemantics' || call.mode !== 'force-cache') {
      expect(age <= maxAgeSeconds, 'maxAgeSeconds is obeyed');
    }
    // "When the origin fails": a proxy and a strategy with a timeout serve responses of any age.
    const isUnlimited = mayFail && (this.#config.shared || strategy.networkTimeoutSeconds);
    if (kind === 'HttpSemantics' && call.mode !== 'force-cache' && !isUnlimited) {
      expect(age < lifetime, 'an expired response is revalidated');
    }
  }

  /** The rules of "Users and privacy". */
  #mayGet(visit, reply) {
    const { call } = reply.visit;
    if (reply.visit === visit) return true;
    if (!this.#isSameUser(visit, reply)) return false;
    if (this.#partitionOf(visit) !== undefined) return true;
    if (this.#config.shared) {
      return call.authorization ? /public/.test(reply.control) : !/private/.test(reply.control);
    }
    if (this.#config.ignoreVary) return true;
    const hasSameKeys = keysOf(call) === keysOf(visit.call);
    if (/private/.test(reply.control)) return hasSameKeys && Boolean(showsUser(call));
    if (hasSameKeys) return true;
    return isForAllKeys(reply) || (keysOf(call) === '' && !this.#replacesOneWithKey(reply));
  }

  /** Whether a reply is fresh, and nothing about its user keeps it from being stored. */
  #isStorable(reply) {
    const { shared, ignoreVary } = this.#config;
    if (!/max-age=100/.test(reply.control)) return false;
    if (shared) return !isOfOneUser(reply);
    const isKnown = ignoreVary || this.#partitionOf(reply.visit) || showsUser(reply.visit.call);
    return Boolean(isKnown) || !/private/.test(reply.control);
  }

  #replacesOneWithKey({ visit, status, vary }) {
    const replaced = status === 200 && visit.call.op !== 'warm' && this.#surelyStored(visit);
    return replaced?.vary === vary && keysOf(replaced.visit.call) && !isForAllKeys(replaced);
  }

  #mustHit(visit) {
    const { call, strategy } = visit;
    const usesCache = !call.mode && !call.range && !call.leaves && !/^Network/.test(strategy.kind);
    const stored = usesCache && this.#surelyStored(visit);
    if (!stored || visit.time - stored.visit.time >= 100_000) return false;
    // In spite of `ignoreVary`, `HttpSemantics` revalidates the response for another variant.
    if (variantOf(call, stored.vary) !== variantOf(stored.visit.call, stored.vary)) return false;
    // The model cannot always tell if a response without an API key has replaced one with a key.
    const isKnown = keysOf(stored.visit.call) !== '' || keysOf(call) === '';
    return (isKnown || stored.visit.call.op === 'warm') && this.#mayGet(visit, stored);
  }

  /** Returns the reply that the cache must have had for a visit's user and variant, if any. */
  #surelyStored(visit) {
    const { maxBytes, maxEntries, limits } = this.#config;
    // storage.md: a full cache evicts, and "may refuse a large response".
    if (maxBytes || maxEntries || limits || !visit.isCalm) return undefined;
    const earlier = this.#repliesBefore(visit);
    const last = earlier.findLast(
      (one) => this.#isSameUser(visit, one) && this.#isSameVariant(visit, one),
    );
    if (last?.status !== 200 || !isDelivered(last)) return undefined;
    const { strategy } = last.visit;
    const isStorable = this.#isStorable(last);
    const tagged = { ...last, tags: [...last.tags, ...(strategy.tags ?? [])] };
    const isRemoved = this.#removals.some((removal) => this.#removes(removal, tagged));
    const hasOtherVary = earlier.some(({ vary }) => vary !== last.vary);
    return isStorable && !isRemoved && !hasOtherVary ? last : undefined;
  }

  /** Returns the replies of earlier steps for the URL and `cacheName` of a visit. */
  #repliesBefore(visit) {
    return this.#origin.replies.filter(
      (one) => one.visit.step < visit.step && placeOf(one.visit) === placeOf(visit),
    );
  }

  #removes({ begunAt, url, prefix, tag, partition }, { askedAt, visit, tags }) {
    const own = SITE + visit.call.path;
    const isOfUrl = own === url || (prefix !== undefined && own.startsWith(prefix));
    const isOfUser = partition !== undefined && partition === this.#partitionOf(visit);
    return askedAt < begunAt && (isOfUrl || isOfUser || tags.includes(tag));
  }

  #isSameUser(visit, reply) {
    const credentialsOf = ({ cookie, authorization }) => `${cookie} ${authorization}`;
    const userOf = (one) =>
      this.#partitionOf(one) ?? (this.#config.shared ? '' : credentialsOf(one.call));
    return userOf(visit) === userOf(reply.visit);
  }

  #isSameVariant({ call }, { visit, vary }) {
    return this.#config.ignoreVary || variantOf(call, vary) === variantOf(visit.call, vary);
  }

  #partitionOf({ call }) {
    return this.#config.hasPartition ? call.user : undefined;
  }
}

function checkContent({ visit: { call, etag }, status, headers, text, body }, expect) {
  const [start, end] = status === 206 ? spanOf(call.range, body.size) : [0, body.size];
  const wanted = call.method === 'HEAD' ? '' : body.text.slice(start, end);
  const length = Number(headers.get('content-length') ?? end - start);
  expect((text ?? wanted) === wanted, 'a body is whole');
  expect(headers.get('etag') === body.etag && length === end - start, 'a head fits its body');
  if (status === 206) {
    const range = `bytes ${start}-${end - 1}/${body.size}`;
    expect(headers.get('content-range') === range, 'a part is the one that was asked for');
    expect((etag ?? body.etag) === body.etag, 'If-Range is obeyed');
  }
}
