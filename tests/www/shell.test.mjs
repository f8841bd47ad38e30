/** Tests of the playground's shell: layout, themes, initial load and navigation. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { firstLoad, gzipBytes } from '../../xtask/js/www.mjs';
import { slide, untilFilled, visit, waitForText } from './visit.mjs';

const PANELS = ['', 'stampede', 'live', 'policies', 'cluster', 'response', 'benchmarks'];
const FIRST_LOAD_BYTES_MAX = 64_200;
/** Web Vitals rates a layout shift of 0.1 as good. This limit only allows for changing digits. */
const LAYOUT_SHIFT_MAX = 0.01;

test('the first load is small and holds no panel but the first', async () => {
  const files = firstLoad();
  assert.ok(files.length >= 3, `${files}`);
  assert.ok(!files.some((file) => /panel/.test(file)), `${files}`);
  const bytes = gzipBytes(files);
  assert.ok(bytes <= FIRST_LOAD_BYTES_MAX, `${bytes}`);
});

test('the first load requests exactly the listed scripts and styles', async () => {
  const asked = [];
  const prepare = (page) => page.on('request', (request) => asked.push(request.url()));
  const isOfPage = (name) => /\.(?:js|css)$/.test(name) && !name.includes('service-worker');
  await visit('', (page) => page.locator('.surface').waitFor({ state: 'attached' }), { prepare });
  const names = new Set(asked.filter(isOfPage).map((name) => new URL(name).pathname.slice(1)));
  assert.deepEqual([...names].sort(), firstLoad().filter(isOfPage).sort());
});

test('the first screen is rendered before the performance mark "interactive"', async () => {
  const prepare = (page) =>
    page.addInitScript(() => {
      const mark = performance.mark.bind(performance);
      performance.mark = (name) => {
        if (name === 'interactive') window.stood = document.querySelector('.pause') !== null;
        return mark(name);
      };
    });
  const work = async (page) => {
    await page.waitForFunction(() => 'stood' in window);
    assert.equal(await page.evaluate(() => window.stood), true);
  };
  await visit('', work, { prepare });
});

test('the first screen shows that adaptive hits more often than LRU, and the code', async () => {
  await visit('', async (page) => {
    await page.waitForFunction(() => Number(document.querySelector('.rate').textContent) > 30);
    await page.waitForFunction(() => {
      const [ours, lru] = Array.from(document.querySelectorAll('.rate'), (one) => one.textContent);
      return ours - lru > 5;
    });
    for (const line of ['.surface', '.below']) {
      assert.match(await page.getAttribute(line, 'd'), /^M[\d.]+ [\d.]+/);
    }
    const label = await page.locator('.plot span').nth(1).boundingBox();
    const lines = await page.locator('.line').boundingBox();
    assert.ok(label.x + label.width <= lines.x, 'the scale is beside the lines');
    assert.match(await page.textContent('.code pre'), /evictionPolicy: 'adaptive'/);
    await page.getByText('Show as a table').click();
    await page.waitForFunction(() => document.querySelectorAll('.numbers tbody tr').length > 0);
    await page.getByRole('button', { name: 'Pause' }).click();
    assert.equal(await page.getAttribute('.pause', 'aria-pressed'), 'true');
  });
});

test("the first screen has the README's install line, and code that fits a phone", async () => {
  const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
  const work = async (page) => {
    assert.equal(await page.textContent('.command'), /^npm install .*$/m.exec(readme)[0]);
    assert.match(await page.textContent('.lead'), /Rust core compiled to WebAssembly[^]*crate/);
    assert.equal(await page.textContent('.code .keyword'), 'import');
    assert.equal(await page.textContent('.code .string'), "'tidecache'");
    const heights = await page.$eval('.code pre', (pre) =>
      ['pre-wrap', 'pre'].map((whiteSpace) => {
        Object.assign(pre.style, { whiteSpace });
        return pre.offsetHeight;
      }),
    );
    assert.equal(heights[0], heights[1], 'no line wraps');
    for (const address of await page.$$eval('.ways li > a', (all) => all.map(({ href }) => href))) {
      assert.equal((await fetch(address)).status, 200, address);
    }
  };
  await visit('', work, { viewport: { width: 390, height: 844 } });
});

test("the first screen's saved cache survives a reload, and follows a second tab", async () => {
  await visit('', async (page) => {
    const status = '.saved [role=status]';
    await page.getByRole('button', { name: 'Try it here' }).click();
    await waitForText(page, status, /^Nothing is cached/);
    await page.getByRole('button', { name: 'Load' }).click();
    await waitForText(page, status, /^Cached at /);
    const loaded = await page.textContent(status);
    await page.reload();
    await page.getByText(loaded).waitFor();
    const opened = page.context().waitForEvent('page');
    await page.getByRole('link', { name: 'Open a second tab' }).click();
    const second = await opened;
    await second.getByText(loaded).waitFor();
    await second.getByRole('button', { name: 'Delete' }).click();
    await waitForText(page, status, /^Nothing is cached/);
    for (const [one, other] of [
      [second, page],
      [page, second],
    ]) {
      await one.getByRole('button', { name: 'Load' }).click();
      await waitForText(one, status, /^Cached at /);
      await other.getByText(await one.textContent(status)).waitFor();
      await other.getByRole('button', { name: 'Delete' }).click();
      await waitForText(one, status, /^Nothing is cached/);
    }
  });
});

for (const panel of PANELS) {
  test(`#/${panel} has no layout shift, and a phone shows the results first`, async () => {
    const watch = async (page) => {
      await untilFilled(page, panel);
      return page.evaluate(() => {
        const observer = new PerformanceObserver(() => undefined);
        observer.observe({ type: 'layout-shift', buffered: true });
        const shifts = observer.takeRecords();
        const top = (selector) => document.querySelector(selector)?.getBoundingClientRect().top;
        return {
          shift: shifts.reduce((sum, { value }) => sum + value, 0),
          chart: top('.line, .chart, .curves svg, svg.cluster, .time-line, .bars svg'),
          form: top('.beside > form') ?? Infinity,
        };
      });
    };
    const look = async ([width, height]) => {
      const { shift, chart, form } = await visit(panel, watch, { viewport: { width, height } });
      assert.ok(shift <= LAYOUT_SHIFT_MAX, `${shift} at ${width}`);
      assert.ok(chart < 0.6 * height, `the chart begins at ${chart} of ${height}`);
      if (width === 390) assert.ok(chart < form, `the form is at ${form}, the chart at ${chart}`);
    };
    const sizes = [
      [1280, 900],
      [390, 844],
    ];
    await Promise.all(sizes.map(look));
  });
}

test('the page uses the theme chosen on the docs site, on load and on change', async () => {
  const name = 'vitepress-theme-appearance';
  const isDark = (page) => page.evaluate(() => document.documentElement.matches('.dark'));
  // Set the theme from another same-origin document, as the site that embeds the playground does.
  const choose = (page, choice) =>
    page.evaluate(
      ([name, choice]) => {
        const frame = document.body.appendChild(document.createElement('iframe'));
        frame.contentWindow.localStorage.setItem(name, choice);
      },
      [name, choice],
    );
  const work = async (page) => {
    assert.equal(await isDark(page), false);
    const light = await page.evaluate(() => getComputedStyle(document.body.parentElement).color);
    await choose(page, 'dark');
    await page.waitForFunction(() => document.documentElement.matches('.dark'));
    const dark = await page.evaluate(() => getComputedStyle(document.body.parentElement).color);
    assert.notEqual(dark, light);
    await page.reload();
    assert.equal(await isDark(page), true);
    await choose(page, 'auto');
    await page.waitForFunction(() => !document.documentElement.matches('.dark'));
  };
  await visit('', work, { colorScheme: 'light' });
});

test('the Documentation link works on the documentation site and on the demo server', async () => {
  await visit('', async (page) => {
    const link = page.getByRole('link', { name: 'Documentation', exact: true });
    const address = await link.getAttribute('href');
    for (const place of ['https://site.example/play/index.html', 'https://site.example/']) {
      assert.equal(new URL(address, place).href, 'https://site.example/start.html');
    }
    for (const name of ['start.html', 'benchmarks.html', 'caching/loading.md']) {
      const response = await fetch(new URL(name, page.url()));
      assert.match(await response.text(), /<h1/, name);
    }
  });
});

test('the demo server serves every page and image that the manual links to', async () => {
  await visit('', async (page) => {
    const { origin } = new URL(page.url());
    const paths = new Set(['/index.md']);
    for (const path of paths) {
      const response = await fetch(origin + path);
      const text = await response.text();
      assert.equal(response.status, 200, path);
      const links = path.endsWith('.md') ? text.matchAll(/ (?:href|src)="([^":]+)"/g) : [];
      for (const [, link] of links) paths.add(new URL(link, response.url).pathname);
    }
    assert.ok(paths.has('/README.md') && paths.has('/CHANGELOG.md'));
  });
});

test('a link shows its panel, sets the page title and moves the focus', async () => {
  await visit('', async (page) => {
    await page.getByRole('link', { name: 'Cluster', exact: true }).press('Enter');
    await page.locator('cluster-panel').waitFor();
    assert.equal(await page.title(), 'Cluster - tidecache');
    assert.equal(await page.evaluate(() => document.activeElement.localName), 'main');
    assert.equal(await page.locator('start-panel').count(), 0);
    await page.goBack();
    await page.locator('start-panel').waitFor();
  });
});

for (const [panel, slider] of [
  ['live', 'size'],
  ['stampede', 'rate'],
]) {
  test(`#/${panel} says during a pause that its figures are older than a change`, async () => {
    await visit(panel, async (page) => {
      const pause = page.getByRole('button', { name: 'Pause' });
      await slide(page, slider, 20);
      await pause.click();
      assert.ok(await page.isHidden('.paused-note'));
      await slide(page, slider, 10);
      await page.getByText('these figures are from before your change').waitFor();
      await pause.click();
      assert.ok(await page.isHidden('.paused-note'));
    });
  });
}

test('an address that names no panel shows the first screen', async () => {
  await visit('constructor', async (page) => {
    for (const name of ['__proto__', 'toString', 'nowhere']) {
      await page.locator('start-panel').evaluate((panel) => panel.remove());
      await page.evaluate((name) => (location.hash = `#/${name}`), name);
    }
    await page.locator('start-panel').waitFor();
    assert.equal(await page.title(), 'tidecache');
    assert.ok(await page.isHidden('#trouble'));
  });
});

test('the skip link moves the focus to the main content', async () => {
  await visit('live', async (page) => {
    await page.locator('live-panel').waitFor();
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.waitForFunction(() => document.activeElement.localName === 'main');
    assert.match(page.url(), /#\/live$/);
  });
});

test('with reduced motion, the page draws once a second', async () => {
  const watch = (page) =>
    page.evaluate(
      () =>
        new Promise((resolve) => {
          const startMs = performance.now();
          let drawings = 0;
          const observer = new MutationObserver(() => {
            if (++drawings === 4) resolve(performance.now() - startMs);
          });
          observer.observe(document.querySelector('.surface'), { attributes: true });
        }),
    );
  const spanMs = await visit('', watch, { reducedMotion: 'reduce' });
  // Four drawings span only two full intervals if the first is late and the second is on time.
  assert.ok(spanMs >= 1_990, `four drawings in ${spanMs} ms`);
});

test('a page that may not compile WebAssembly says what is missing', async () => {
  const prepare = (page) =>
    page.route(
      (asked) => asked.pathname === '/',
      async (route) => {
        const response = await route.fetch();
        const body = (await response.text()).replace(" 'wasm-unsafe-eval'", '');
        await route.fulfill({ response, body });
      },
    );
  const work = async (page) => {
    const text = await page.getByRole('alert').textContent();
    assert.match(text, /ERR_CACHE_WASM.*wasm-unsafe-eval/);
  };
  await visit('', work, { prepare, quiet: false });
});
