/** The markup of the live cache panel. */

import { CODE_BOX } from '../shell/code';
import { PAUSED_NOTE } from '../shell/paused-note';
import { slider } from '../shell/slider';

/** The option value and the display name of each eviction policy. */
export const POLICIES = [
  ['lru', 'LRU'],
  ['fifo', 'FIFO'],
  ['lfu', 'LFU'],
  ['sieve', 'SIEVE'],
  ['s3-fifo', 'S3-FIFO'],
  ['w-tinylfu', 'W-TinyLFU'],
  ['adaptive', 'Adaptive'],
] as const;

const policies = POLICIES.map(
  ([name, label]) =>
    `<option value="${name}"${name === 'adaptive' ? ' selected' : ''}>${label}</option>`,
).join('');

const count = (name: string, label: string): string =>
  `<div><dt>${label}</dt><dd data-count="${name}">0</dd></div>`;

const heading = (by: string, label: string): string =>
  `<th scope="col"><button type="button" value="${by}">${label}</button></th>`;

const place = (color: string): string =>
  `<li data-place><i class="${color}"></i><span></span> <b>0</b></li>`;

const sliders = {
  speed: slider({ name: 'speed', label: 'Requests per second', min: 0, max: 100, value: 45 }),
  keys: slider({ name: 'keys', label: 'Different pages', min: 0, max: 100, value: 34 }),
  skew: slider({
    ...{ name: 'skew', label: 'Skew', note: '(Zipf)' },
    ...{ min: 0, max: 1.4, step: 0.05, value: 0.7 },
  }),
  scan: slider({
    ...{ name: 'scan', label: 'Scans', note: '(share of requests)' },
    ...{ min: 0, max: 90, step: 5, value: 0 },
  }),
  size: slider({
    ...{ name: 'size', label: 'Capacity', note: '(entries)' },
    ...{ min: 0, max: 100, value: 30 },
  }),
  ttl: slider({ name: 'ttl', label: 'Lifetime', note: '(TTL)', min: 0, max: 9, value: 5 }),
};

/** The HTML of the whole live cache panel. */
export const LIVE_MARKUP = `
  <header>
    <h1>Live cache</h1>
    <p class="lead">A <code>TTLCache</code> in this page, warmed up with half a minute's worth of
      requests. Switch the policy to LRU or change the load, and watch the hit rate.</p>
  </header>
  <div class="beside">
    <section class="card" aria-labelledby="rate-title">
      <h2 id="rate-title">Hit rate</h2>
      ${PAUSED_NOTE}
      <ul class="legend">
        <li><i class="sea"></i>by requests <b class="rate">0.0 %</b></li>
        <li><i class="sand"></i>by bytes <b class="byte-rate">0.0 %</b></li>
      </ul>
      <div class="chart" role="img" aria-label="The hit rates over the last half minute"></div>
      <details class="rates"><summary>Show as a table</summary>
        <table class="numbers"><caption class="unseen">Hit rates by time</caption></table>
      </details>
    </section>
    <form class="card" autocomplete="off">
      <fieldset>
        <legend>Cache</legend>
        <div class="field"><label for="policy">Eviction policy</label>
          <select id="policy" name="policy">${policies}</select></div>
        ${sliders.size}
        ${sliders.ttl}
        <label class="check"><input type="checkbox" name="sliding" />
          <span>Renew the lifetime at each use</span></label>
      </fieldset>
      <fieldset>
        <legend>Load</legend>
        ${sliders.speed}
        ${sliders.keys}
        ${sliders.skew}
        ${sliders.scan}
      </fieldset>
      <div class="buttons">
        <button type="button" class="pause" aria-pressed="false">Pause</button>
        <button type="button" class="fill">Fill the cache</button>
      </div>
    </form>
    <div>
      <section class="card what-if" aria-labelledby="what-if-title">
        <h2 id="what-if-title">Hit rate at other capacities</h2>
        <p class="note">Estimated by <code>whatIf(pages)</code> from the requests so far.</p>
        <ul class="legend"></ul>
        <div class="chart" role="img" aria-label="The estimated hit rate by capacity and policy">
        </div>
        <details><summary>Show as a table</summary>
          <table class="numbers"><caption class="unseen">Hit rates by capacity</caption></table>
        </details>
      </section>
      <div class="halves">
        <section class="card" aria-labelledby="counts-title">
          <h2 id="counts-title">Counts</h2>
          <dl class="counts">
            ${count('hits', 'hits')}${count('misses', 'misses')}${count('evictions', 'evictions')}
            ${count('expirations', 'expirations')}${count('items', 'entries')}
            ${count('wasmBytes', 'WebAssembly memory')}
          </dl>
        </section>
        <section class="card" aria-labelledby="code-title">
          <h2 id="code-title">The code for this cache</h2>
          ${CODE_BOX}
        </section>
      </div>
      <section class="card" aria-labelledby="map-title">
        <h2 id="map-title">Cached pages</h2>
        <p class="note">One cell per page, the most popular first. The colour fades as the entry
          nears its expiration.</p>
        <ul class="legend">
          <li><i class="sea"></i>cached</li><li><i class="sand"></i>expired</li>
          <li><i class="coral"></i>just evicted</li><li><i class="empty"></i>not cached</li>
        </ul>
        <canvas class="map" role="img" aria-label="Which of the most popular pages are cached">
        </canvas>
        <details class="held"><summary>Show as a table</summary>
          <table class="numbers"><caption class="unseen">Cached pages by popularity</caption>
          </table>
        </details>
      </section>
      <section class="card places" aria-labelledby="places-title">
        <h2 id="places-title">Inside the policy</h2>
        <p class="note"></p>
        <ul class="legend">
          ${place('violet')}${place('sand')}${place('sea')}
          <li><i class="empty"></i>not cached</li>
          <li class="moving"><i class="ink"></i>just moved</li>
        </ul>
        <canvas class="map" role="img" aria-label="The part of the cache that each page is in">
        </canvas>
        <details><summary>Show as a table</summary>
          <table class="numbers"><caption class="unseen">Pages by place</caption></table>
        </details>
      </section>
      <section class="card entries" aria-labelledby="entries-title">
        <h2 id="entries-title">Entries</h2>
        <div class="buttons">
          <label for="filter">Keys that contain</label>
          <input id="filter" name="filter" type="search" placeholder="page/1" spellcheck="false" />
          <span class="note listed" role="status"></span>
        </div>
        <div class="window" tabindex="0" role="region" aria-label="The entries that are listed">
          <table>
            <thead><tr>${heading('key', 'Key')}${heading('bytes', 'Size')}
              ${heading('left', 'Expires in')}
              <th scope="col">Place</th><th scope="col">State</th>
              <th scope="col"><span class="unseen">Delete</span></th>
            </tr></thead>
            <tbody></tbody>
          </table>
          <div class="spacer"></div>
        </div>
      </section>
    </div>
  </div>`;
