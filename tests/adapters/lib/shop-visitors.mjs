/**
 * Visitors of the shops in careless-apps.mjs, each with a browser that keeps cookies and ETags.
 *
 * A visitor's steps follow from the seed alone, and no visitor changes what another may see. So
 * however the requests interleave, each visitor has to see the same with and without a cache.
 * Everything personal in a response has the name of its visitor, such as `visitor7`.
 */
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';

import { Random } from '../../lib/random.mjs';
import { letTimePass } from '../../lib/wait.mjs';
import { PASSWORD } from './careless-apps.mjs';
import { gate } from './route-client.mjs';

const PRODUCTS = ['1', '2', '3'];
const PATHS = [
  ...['/', '/', '/api/cart', '/api/me', '/form', '/account', '/partners/prices'],
  ...PRODUCTS.map((id) => `/products/${id}`),
  '/products/1?page=2',
];

/** Returns `count` visitor names. */
export const namesOf = (count) => Array.from({ length: count }, (_, at) => `visitor${at}`);

/** The state that all browsers of one shop share. Pass `query` to the shop, and set `port`. */
export class Site {
  port;
  hits = 0;
  agent = new http.Agent({ keepAlive: true });
  #queries = [];
  #owners = new Map();

  /** Called by a handler. Runs the work that `plan` has registered for its request. */
  query = (id) => this.#queries[id]();

  /** Returns the `x-query` of a request whose handler awaits `work`. */
  plan(work) {
    return this.#queries.push(work) - 1;
  }

  /** Returns the visitor who was the first to get a random token. */
  ownerOf(token, name) {
    if (!this.#owners.has(token)) this.#owners.set(token, name);
    return this.#owners.get(token);
  }
}

/** One visitor's browser. */
export class Browser {
  /** A line for each response, without what is random. A 304 counts as the response it confirms. */
  seen = [];
  /** How many pages it has asked for, and how many of those requests have run a handler. */
  views = 0;
  runs = 0;
  #site;
  #name;
  #random;
  #analytics;
  #cookies = new Map();
  #kept = new Map();

  constructor(site, name, random, hasAnalytics) {
    this.#site = site;
    this.#name = name;
    this.#random = random;
    this.#analytics = hasAnalytics ? [`_ga=GA1.${name}`, `_fbp=fb.1.${name}`] : [];
  }

  /** Asks for a page, and resolves with its body. */
  async view(url, headers = {}, method = 'GET') {
    const kept = method === 'GET' ? this.#kept.get(url) : undefined;
    const delayMs = this.#random.below(4);
    const work = () => {
      this.runs++;
      return letTimePass(delayMs);
    };
    this.views++;
    const all = { ...headers, 'x-query': this.#site.plan(work) };
    if (kept !== undefined) all['if-none-match'] = kept.etag;
    const answer = await this.#receive(this.#open(method, url, all));
    const shown = answer.status === 304 ? kept : answer;
    if (method === 'GET' && answer.status === 200 && answer.etag) this.#kept.set(url, answer);
    this.#note(`${method} ${url}`, shown, answer.cookies);
    return shown.body;
  }

  /** Asks for a page, and disconnects while its handler runs or while it waits for another. */
  async leave(url) {
    const delayMs = this.#random.below(4);
    // A visitor without cookies may disconnect before the handler runs, since it has no session.
    const isHasty = this.#random.happens(0.5) && this.#cookies.size === 0;
    const isOver = gate();
    const work = async () => {
      request.destroy();
      await letTimePass(delayMs);
      isOver.open();
    };
    const request = this.#open('GET', url, { 'x-query': this.#site.plan(work) });
    request.on('error', () => {}).on('response', isOver.open);
    await (isHasty ? letTimePass(delayMs) : isOver);
    request.destroy();
    // Yield to the event loop: the shop saves the session in the iteration in which the query ends.
    await nextTurn();
  }

  signIn() {
    return this.#post('/sign-in', { username: this.#name, password: PASSWORD });
  }

  signOut() {
    return this.#post('/sign-out', { username: this.#name });
  }

  async addToCart() {
    const token = /token=([\w-]+)/.exec(await this.view('/form'))?.[1];
    await this.#post('/cart', { item: `tea-of-${this.#name}`, _csrf: token });
  }

  chooseLanguage() {
    return this.view(`/language/de-${this.#name}`);
  }

  /** Forgets the shop's cookies, and keeps the ETags. */
  clearCookies() {
    this.#cookies.clear();
  }

  async #post(url, data) {
    const headers = { 'content-type': 'application/json' };
    const answer = await this.#receive(this.#open('POST', url, headers, JSON.stringify(data)));
    this.#note(`POST ${url}`, answer, answer.cookies);
  }

  #open(method, path, given, body) {
    const { port, agent } = this.#site;
    const own = [...this.#cookies].map(([name, value]) => `${name}=${value}`);
    const cookies = [...this.#analytics.slice(0, 1), ...own, ...this.#analytics.slice(1)];
    const headers = { host: 'shop.test', ...given };
    if (cookies.length > 0) headers.cookie = cookies.join('; ');
    return http.request({ host: '127.0.0.1', port, agent, method, path, headers }).end(body);
  }

  async #receive(request) {
    const [response] = await once(request, 'response');
    const { statusCode: status, headers } = response;
    if (/tidecache;hit/.test(headers['cache-status'])) this.#site.hits++;
    const cookies = (headers['set-cookie'] ?? []).map((line) => this.#takeCookie(line));
    const fields = [headers['content-type'], headers['location'], headers['cache-control']];
    return { status, fields, cookies, etag: headers['etag'], body: await text(response) };
  }

  #takeCookie(line) {
    const [, name, value] = /^([^=]+)=([^;]*)/.exec(line);
    if (value === '') {
      this.#cookies.delete(name);
      return `no ${name}`;
    }
    this.#cookies.set(name, value);
    return `${name} of ${this.#site.ownerOf(line, this.#name)}`;
  }

  #note(what, { status, fields, body }, cookies) {
    const named = (token) => `token of ${this.#site.ownerOf(token, this.#name)}`;
    const shown = body.replace(/token=[\w-]+/, named);
    this.seen.push(`${what}: ${status} [${fields}] [${cookies}] ${shown}`);
  }
}

/** Returns a URL with a campaign and a click id, as a link in an advertisement has them. */
export function withClickId(url, random) {
  return `${url}${url.includes('?') ? '&' : '?'}utm_source=ad&gclid=${random.below(1e9)}`;
}

function drawUrl(random) {
  const url = random.pick(PATHS);
  return random.happens(0.2) ? withClickId(url, random) : url;
}

/** The actions of a visitor, each with its weight in the random choice. */
const STEPS = [
  [50, (browser, random) => browser.view(drawUrl(random))],
  [3, (browser, random) => browser.view(drawUrl(random), {}, 'HEAD')],
  [4, (browser) => browser.view('/partners/prices', { 'x-api-key': PASSWORD })],
  [8, (browser, random) => browser.leave(drawUrl(random))],
  [5, (browser) => browser.signIn()],
  [3, (browser) => browser.signOut()],
  [5, (browser) => browser.addToCart()],
  [3, (browser) => browser.chooseLanguage()],
  [12, (browser) => browser.clearCookies()],
  // The first request after an invalidation is the one whose response could be stored.
  [
    7,
    (_, random, cache) => cache.invalidateTags(`product:${random.pick([...PRODUCTS, undefined])}`),
  ],
].flatMap(([weight, step]) => Array(weight).fill(step));

/** The first action of each of the first four visitors, so that every seed uses every cookie. */
const OPENINGS = ['chooseLanguage', 'signIn', 'addToCart', 'signOut'];

/** Lets visitors take their steps concurrently. Resolves with what each has seen, by name. */
export async function browse(site, cache, { seed, visitors, steps }) {
  const visit = async (name, at) => {
    const random = new Random(seed * 1_000 + at);
    const browser = new Browser(site, name, random, at % 3 !== 0);
    if (at < OPENINGS.length) {
      await browser[OPENINGS[at]]();
      await browser.view('/');
    }
    for (let step = 0; step < steps; step++) {
      await random.pick(STEPS)(browser, random, cache);
    }
    return [name, browser.seen];
  };
  return Object.fromEntries(await Promise.all(namesOf(visitors).map(visit)));
}

/** Returns the lines of {@link browse} in which a visitor has seen something of another. */
export function disclosures(seen) {
  return Object.entries(seen).flatMap(([name, lines]) => {
    const isOfOther = (line) => line.match(/visitor\d+/g)?.some((other) => other !== name);
    return lines.filter(isOfOther).map((line) => `${name} got ${line}`);
  });
}
