/**
 * The life of a site, as its visitors see it. Each case has four results: for opening `/`, for its
 * link, for opening `/about`, and for its link. A result is `old` or `new` if the page runs with
 * the code and the data of that version, `error` if it does not, and `waits` if it needs a silent
 * host.
 */
import { untilControlled, untilInPage } from '../../lib/browsers/page-waits.mjs';
import { findUpdate, startStaticHost } from '../../lib/browsers/static-host.mjs';
import { until } from '../../lib/wait.mjs';

const ENTRIES = [
  { url: '/', page: 'home', next: 'about' },
  { url: '/about', page: 'about', next: 'home' },
];

/** Resolves with the results of each case. `folders` has the two built versions of the site. */
export async function liveThrough(t, browser, site, folders) {
  const host = await startStaticHost(t, folders.old);
  host.fallback = site.fallback;
  const [other, visitor] = [new Visitor(site, host), new Visitor(site, host)];
  const table = {};
  table['first visit'] = [
    await visitor.arrive(browser, ENTRIES[0]),
    await other.arrive(browser, ENTRIES[1]),
  ].join(' ');
  await other.leave();

  host.isDown = true;
  table['no network'] = await visitor.look();
  Object.assign(host, { isDown: false, unanswered: [] });
  table['silent host'] = await visitor.look();
  host.unanswered.forEach(({ socket }) => socket.destroy());
  Object.assign(host, { unanswered: undefined, status: 503 });
  table['status 503'] = await visitor.look();

  host.status = undefined;
  await visitor.holdVersion();
  host.root = folders.new;
  table['deployment'] = await visitor.look();
  await visitor.takeUpdate();
  table['update'] = await visitor.look();
  host.isDown = true;
  table['update, no network'] = await visitor.look();
  await visitor.leave();
  return table;
}

/**
 * Runs in each page, and notes its uncaught errors. The driver's `pageerror` would also have those
 * of the previous page, whose running requests fail in Firefox when it is left.
 */
function noteErrors() {
  const note = () => (globalThis.hasThrown = true);
  addEventListener('error', note);
  addEventListener('unhandledrejection', note);
}

/** A browser profile with one tab. */
class Visitor {
  #site;
  #host;
  #profile;
  #tab;
  #hasFailed = false;

  constructor(site, host) {
    this.#site = site;
    this.#host = host;
  }

  /** Opens the site for the first time, and follows the link once the worker has taken over. */
  async arrive(browser, entry) {
    // Playwright drives Chromium, and Puppeteer Firefox.
    this.#profile = await (browser.newContext?.() ?? browser.createBrowserContext());
    this.#tab = await this.#profile.newPage();
    await (this.#tab.addInitScript ?? this.#tab.evaluateOnNewDocument).call(this.#tab, noteErrors);
    this.#tab.on('console', (message) => {
      // Some frameworks catch the error of a page that cannot read its data, and log it.
      this.#hasFailed ||= /hydrat|Cannot read properties/i.test(message.text());
    });
    const opened = await this.#open(entry);
    await untilControlled(this.#tab);
    return `${opened} ${await this.#follow(entry)}`;
  }

  /** Resolves with the four results. A page that does not work has no link to follow. */
  async look() {
    const results = [];
    for (const entry of ENTRIES) {
      const opened = await this.#open(entry);
      results.push(opened, /old|new/.test(opened) ? await this.#follow(entry) : '-');
    }
    return results.join(' ');
  }

  async takeUpdate() {
    const tab = this.#tab;
    await this.#open(ENTRIES[0]);
    await findUpdate(tab);
    await untilInPage(tab, async () => (await navigator.serviceWorker.ready).waiting !== null);
    await tab.evaluate(async () => {
      (await navigator.serviceWorker.ready).waiting.postMessage({ type: 'SKIP_WAITING' });
      await new Promise((resolve) => (navigator.serviceWorker.oncontrollerchange = resolve));
    });
  }

  leave() {
    return this.#profile.close();
  }

  /** Opens a second tab, so that a reload does not take a waiting version. */
  async holdVersion() {
    const second = await this.#profile.newPage();
    await second.goto(this.#host.url);
    await this.#tab.bringToFront();
  }

  async #open({ url, page }) {
    const heard = this.#host.unanswered?.length;
    this.#hasFailed = false;
    await this.#tab.evaluate((href) => {
      globalThis.isLeft = true;
      setTimeout(() => location.assign(href));
    }, this.#host.url + url);
    await until(`${url} is open`, () =>
      this.#tab.evaluate(() => !globalThis.isLeft).catch(() => false),
    );
    return this.#resultFor(page, heard);
  }

  async #follow({ next }) {
    const heard = this.#host.unanswered?.length;
    await this.#tab.evaluate(() => {
      const link = [...document.links].find(({ textContent }) => textContent === 'more');
      setTimeout(() => link.click());
    });
    return this.#resultFor(next, heard);
  }

  /** Waits for the result of a page. The silent host had `heard` requests before. */
  #resultFor(page, heard) {
    const read = () => [
      globalThis.started,
      globalThis.hasThrown,
      (document.querySelector('h1') ?? document.body)?.textContent.trim(),
    ];
    return until(`${page} has a result`, async () => {
      // The tab may be in the middle of a navigation.
      const [started, hasThrown, heading] = await this.#tab.evaluate(read).catch(() => []);
      if (hasThrown || this.#hasFailed || /^(5\d\d|failed|not found)/.test(heading)) return 'error';
      if (started === page) return /^\w+ (old|new) \1$/.exec(heading)?.[1] ?? 'error';
      const asked = this.#host.unanswered?.slice(heard) ?? [];
      return asked.some(({ url }) => this.#site.dataUrl?.test(url)) && 'waits';
    });
  }
}
