/** Decides whether a response is stored, and stores it while the caller reads it. */

import { fieldOf, headText, without, type CacheStatusParts } from '../rules/fields.js';
import type { RequestHead, StoredHead } from '../rules/rules.js';
import { BufferedBody, TOO_LONG, TooLong } from '../storage/buffered-body.js';
import { newId, type StoredRecord } from '../storage/record.js';
import { split, unless, waitFor, withoutCaller } from './bodies.js';
import type { Progress, Turn } from './collapsing.js';
import type { Exchange } from './exchange.js';
import { ENDLESS, isOwn, type Answer } from './network.js';
import { isUnique, isUsual, NULL_BODY, responseOf } from './responses.js';
import { passOn } from './serve.js';

/**
 * Stores a response if that is allowed, and returns the one for the caller. `turn` ends when the
 * response is stored or was refused.
 */
export function store(
  exchange: Exchange,
  answer: Answer,
  parts: Omit<CacheStatusParts, 'cache'>,
  turn?: Turn,
): Response {
  if (exchange.request.method === 'HEAD') {
    return passOn(exchange, answer, answer.body, parts);
  }
  const reason = refusal(exchange, answer);
  exchange.engine.noteStorable(exchange.key, reason === '');
  if (reason !== '') {
    exchange.background(refuse(exchange, answer, reason));
    turn?.leave();
    return passOn(exchange, answer, answer.body, parts);
  }
  const said = { ...parts, stored: true };
  if (answer.status === 0) {
    const copy = answer.response.clone();
    exchange.background(write(exchange, answer, copy).finally(() => turn?.leave()));
    return answer.response;
  }
  if (answer.body === null || NULL_BODY.includes(answer.status)) {
    exchange.background(write(exchange, answer, null).finally(() => turn?.leave()));
    return passOn(exchange, answer, answer.body, said);
  }
  const { response } = answer;
  const isPassedOn = isUnique(response);
  // Only the browser's own response keeps its URL and type, in the store and for the page.
  const original = isPassedOn && answer.status !== 206 ? response.clone() : undefined;
  const halves = isPassedOn ? withoutCaller(response.clone().body!) : split(answer.body);
  const { caller, store: kept, hurry } = halves;
  const ended = exchange.watch(answer, halves, !isPassedOn);
  const { flights, hurries, isClosing } = exchange.engine;
  hurries.add(hurry);
  if (isClosing) {
    hurry();
  }
  const isShared = turn !== undefined && announce(exchange, answer, turn, hurry);
  const progress = turn ?? { isLanding: false };
  if (ended && turn) {
    unless(ended, waitFor(answer.headers), () => {
      turn.leave();
      hurry(exchange.engine.isClosing);
    });
  }
  const work = write(exchange, { ...answer, original }, kept, progress).finally(() => {
    original?.body?.cancel().catch(() => undefined);
    hurries.delete(hurry);
    turn?.leave();
  });
  exchange.background(work);
  if (!isShared) {
    flights.note(exchange.flight, work, progress);
  }
  return passOn(exchange, answer, caller, said);
}

/**
 * Announces the response to waiting requests. If none could use it, ends the turn and returns
 * false.
 */
function announce(exchange: Exchange, answer: Answer, turn: Turn, onAwaited: () => void): boolean {
  const head = headOf(exchange, answer);
  if (!mayAnswer(exchange, { ...exchange.head, headers: head.requestHeaders }, head)) {
    turn.leave();
    return false;
  }
  turn.onAwaited = onAwaited;
  turn.tell(head);
  return true;
}

/** Returns the head of the response as it is stored, with the parts of its request that matter. */
function headOf(
  exchange: Exchange,
  answer: Answer,
  headers = exchange.withoutOwn(exchange.rules.headersToStore(answer)),
): StoredHead {
  const { method, url } = exchange.head;
  const { status, finalUrl, requestedAt, receivedAt } = answer;
  const requestHeaders = exchange.variantOf(headers) ?? '';
  return { url, method, status, headers, requestHeaders, finalUrl, requestedAt, receivedAt };
}

/** Whether the response that is being stored could answer a request without asking the origin. */
export function mayAnswer(exchange: Exchange, request: RequestHead, head: StoredHead): boolean {
  const { rules, strategy, config } = exchange;
  if (strategy !== '') {
    // Other strategies ignore the age.
    return config.ignoreVary || exchange.variantOf(head.headers) === head.requestHeaders;
  }
  const { verdict } = rules.plan(request, head, exchange.now());
  return verdict === 'fresh' || verdict === 'stale-while-revalidate';
}

/** Stores a response that no client gets. */
export async function storeQuietly(exchange: Exchange, answer: Answer): Promise<void> {
  if (exchange.request.method === 'HEAD') {
    return;
  }
  const reason = refusal(exchange, answer);
  if (reason === '') {
    const { response, status } = answer;
    const original = status !== 0 && isUnique(response) ? response.clone() : undefined;
    const whole = original ? response.body : answer.body;
    const halves = whole && withoutCaller(whole);
    void (halves && exchange.watch(answer, halves, false));
    await write(
      exchange,
      { ...answer, original },
      status === 0 ? response : halves && halves.store,
    );
    original?.body?.cancel().catch(() => undefined);
    return;
  }
  await refuse(exchange, answer, reason);
  await answer.body?.cancel();
}

/**
 * Reports that a response is not stored, and removes the stored one, which would be outdated. A
 * request with the mode `no-store` removes nothing.
 */
async function refuse(exchange: Exchange, { status }: Answer, reason: string): Promise<void> {
  exchange.emit('refused', reason);
  const isReplaced = status === 200 && exchange.request.cache !== 'no-store';
  if (isReplaced && !exchange.engine.isClosed) {
    const outdated = await exchange.lookup();
    await (outdated && exchange.bucket.remove([outdated]));
  }
}

/** Returns why a response is not stored, or `''`. */
function refusal(exchange: Exchange, answer: Answer): string {
  const { head, rules, config, engine, strategy } = exchange;
  const { status, headers, response } = answer;
  if (engine.isClosed) {
    return 'the cache is closed';
  }
  if (response.type === 'opaque') {
    return config.opaque === undefined ? 'opaque: see the option opaque' : '';
  }
  if (!isUsual(status)) {
    return `status ${status}`;
  }
  if (ENDLESS.test(headers)) {
    return 'it is a stream without an end';
  }
  if (exchange.variantOf(headers) === undefined) {
    return 'Vary: *';
  }
  const { cache } = exchange.request;
  if (cache === 'no-store') {
    return 'the request says no-store';
  }
  const length = Number(fieldOf(headers, 'content-length') ?? 0);
  if (length > exchange.bucket.records.maxBytes) {
    return TOO_LONG;
  }
  if (strategy === '') {
    const { storable, isOfUser, reason } = rules.storable(head, answer, exchange.now());
    // Plugins may remove the fields of one user, so this is checked again after them.
    return storable || (isOfUser && mayChange(exchange)) ? '' : reason;
  }
  // Plugins may allow other statuses, but not parts and 304.
  const isWhole = status !== 206 && status !== 304;
  const isAsked = isWhole && mayChange(exchange);
  if (status !== 200 && !isAsked) {
    return `status ${status}; this strategy stores 200`;
  }
  if (exchange.isListed) {
    // Precached files are stored whatever their `Cache-Control` says.
    return '';
  }
  const whose = mayChange(exchange) ? '' : ofUser(exchange, answer);
  if (whose !== '') {
    return whose;
  }
  const says = ` ${fieldOf(headers, 'cache-control') ?? ''}`.toLowerCase();
  if (/[ ,]no-store\b/.test(says)) {
    return 'Cache-Control: no-store';
  }
  const isPrivate =
    /[ ,]private\b/.test(says) || fieldOf(head.headers, 'authorization') !== undefined;
  return engine.config.shared && isPrivate ? 'private, and the cache is shared' : '';
}

/** Whether plugins may change the response before it is stored. */
function mayChange(exchange: Exchange): boolean {
  return exchange.plugins('cacheWillUpdate').length > 0;
}

/** Returns why a shared cache may not give a response to other users, or `''`. */
function ofUser({ engine, rules, head }: Exchange, answer: Answer): string {
  if (!engine.config.shared) {
    return '';
  }
  const { isOfUser, reason } = rules.storable(head, answer, engine.config.now());
  return isOfUser ? reason : '';
}

async function write(
  exchange: Exchange,
  given: Answer,
  body: ReadableStream<Uint8Array> | Response | null,
  progress: Progress = { isLanding: false },
): Promise<void> {
  const { bucket, config } = exchange;
  const isOpaque = body instanceof Response;
  const answer = isOpaque ? given : await throughPlugins(exchange, { ...given, body });
  if (answer === undefined) {
    exchange.emit('refused', 'a plugin refused it');
    return;
  }
  const whose = mayChange(exchange) && !isOpaque ? ofUser(exchange, answer) : '';
  if (whose !== '') {
    exchange.emit('refused', whose);
    await answer.body?.cancel();
    return;
  }
  const key = exchange.isQuery ? exchange.key : await exchange.keyFor('write');
  const head = headOf(exchange, answer, isOpaque ? '' : undefined);
  const { type } = given.response;
  const record: StoredRecord = {
    ...head,
    id: newId(key, answer.askedAt),
    key,
    variant: head.requestHeaders,
    statusText: answer.response.statusText,
    bytes: 0,
    tags: [...config.tags, ...tagsOf(answer)],
    ...(answer.status === 206 && { part: partOf(exchange, head.headers) }),
    ...(type !== (isOwn(head.finalUrl ?? head.url) ? 'basic' : 'cors') && { type }),
    ...(isOpaque && { isOpaque: true as const }),
  };
  const whole = (): StoredRecord | undefined =>
    bucket.find(key, () => record.variant).find(({ part }) => !part);
  const old = isOpaque ? undefined : whole();
  const reason = isOpaque
    ? await bucket.put(record, body, config.opaque)
    : await putStream(exchange, record, answer, progress);
  const next = old && whole();
  if (next?.id === record.id) {
    const changed = hasChanged(old!, next);
    const why = changed ? 'other content than before' : 'the same content again';
    exchange.engine.emit('stored', exchange.request.url, bucket.name, why, undefined, { changed });
  } else {
    exchange.emit(reason === '' ? 'stored' : 'refused', reason);
  }
}

async function putStream(
  { bucket, engine }: Exchange,
  record: StoredRecord,
  { body, response, original }: Answer,
  progress: Progress,
): Promise<string> {
  // For other origins it is unknown whether `Content-Length` is that of a compressed body.
  const isEncoded =
    response.type === 'cors' || fieldOf(record.headers, 'content-encoding') !== undefined;
  const length = isEncoded ? 0 : Number(fieldOf(record.headers, 'content-length'));
  const buffered = new BufferedBody(body, length, bucket.records.maxBytes);
  try {
    await buffered.buffer();
    progress.isLanding = buffered.isWhole;
  } catch (error) {
    return error instanceof TooLong ? TOO_LONG : 'the body ended early';
  }
  if (!buffered.isWhole) {
    original?.body?.cancel().catch(() => undefined);
    return bucket.put(record, buffered);
  }
  buffered.original = original;
  // Only `changed` of the event needs the hash.
  const digest = engine.config.on && { digest: digestOf(buffered) };
  return bucket.put({ ...record, ...digest }, buffered);
}

/** Runs `cacheWillUpdate`. Resolves with the response to store, or `undefined`. */
async function throughPlugins(exchange: Exchange, answer: Answer): Promise<Answer | undefined> {
  const { body } = answer;
  const plugins = exchange.plugins('cacheWillUpdate');
  if (plugins.length === 0) {
    return answer;
  }
  const { status, statusText, headers } = answer.response;
  const given = responseOf(body, { status, statusText, headers }, answer.response);
  let response: Response | null | undefined = given;
  for (const plugin of plugins) {
    response = await plugin.cacheWillUpdate!({ ...exchange.call(), response });
    if (!response) {
      await body?.cancel();
      return undefined;
    }
  }
  if (response === given) {
    return { ...answer, body: response.body };
  }
  // A plugin's response may have the head of the original, with a wrong length.
  const head = without(headText(response.headers), 'content-length');
  const changed = { response, status: response.status, headers: head, body: response.body };
  return { ...answer, ...changed, original: undefined };
}

function tagsOf({ headers }: Answer): string[] {
  const said = fieldOf(headers, 'cache-tag');
  return said === undefined ? [] : said.split(',').flatMap((tag) => tag.trim() || []);
}

/**
 * Returns the range of a 206 and that of its request. Parts are stored beside the whole response.
 */
function partOf({ head }: Exchange, headers: string): { is: string; asked: string } {
  return {
    is: fieldOf(headers, 'content-range') ?? '',
    asked: fieldOf(head.headers, 'range') ?? '',
  };
}

/** Returns the FNV-1a hash of a body that is in memory. */
function digestOf(body: BufferedBody): number {
  let hash = 0x811c9dc5;
  for (const chunk of body.beginning) {
    for (let at = 0; at < chunk.length; at++) {
      hash = Math.imul(hash ^ chunk[at]!, 0x01000193);
    }
  }
  return hash;
}

/** Compares the bodies by their hashes, or by their validators if one has no hash. */
function hasChanged(old: StoredRecord, next: StoredRecord): boolean {
  const differs = (name: string): boolean =>
    fieldOf(old.headers, name) !== fieldOf(next.headers, name);
  if (old.status !== next.status || old.bytes !== next.bytes) {
    return true;
  }
  return old.digest === undefined || next.digest === undefined
    ? differs('etag') || differs('last-modified')
    : old.digest !== next.digest;
}
