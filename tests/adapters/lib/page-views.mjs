/** Simulated visitors with the headers of real browsers, and what each platform adds to them. */

const HTML = 'text/html,application/xhtml+xml,application/xml;q=0.9';
const IMAGES = 'image/avif,image/webp,image/apng';
const NAVIGATION = { 'sec-fetch-dest': 'document', 'sec-fetch-mode': 'navigate' };
const BY_USER = { 'upgrade-insecure-requests': '1', 'sec-fetch-user': '?1' };
const VIEWS_PER_VISITOR = 5;
/** The popularity of 20 pages, by Zipf's law. */
const PAGES = Array.from({ length: 20 }, (_, at) => [1 / (at + 1), `/products/${at}`]);

/** The visitors of a site in one country: their share, their country, and their languages. */
const AUDIENCE = [
  [70, 'US en-US en'],
  [8, 'US en-US en es'],
  [5, 'GB en-GB en-US en'],
  [4, 'US es-US es'],
  [4, 'CA en-CA en'],
  [3, 'IN en-US en'],
  [2, 'US en-US en zh-CN zh'],
  [2, 'DE de-DE de'],
  [2, 'FR fr-FR fr'],
];

/** Picks the second item of one of the `[weight, item]` pairs. */
function weighted(random, pairs) {
  let left = random.next() * pairs.reduce((sum, [weight]) => sum + weight, 0);
  return pairs.find(([weight]) => (left -= weight) < 0)[1];
}

const idOf = (random) => random.below(2 ** 32).toString(16);

/** Returns a header for each of these names, with a value that no other request has. */
const ids = (random, names) =>
  Object.fromEntries(names.split(' ').map((name) => [name, idOf(random)]));

const ranked = (languages, step) =>
  languages.map((tag, at) => (at ? `${tag};q=${(1 - at * step).toFixed(1)}` : tag)).join();

function chrome(random, languages) {
  const version = 138 + random.below(8);
  const platform = random.pick(['Android', 'Android', 'Windows', 'macOS']);
  return {
    ...NAVIGATION,
    ...BY_USER,
    ...(random.happens(0.04) && { dnt: '1' }),
    accept: `${HTML},${IMAGES},*/*;q=0.8,application/signed-exchange;v=b3;q=0.7`,
    'accept-encoding': 'gzip, deflate, br, zstd',
    'accept-language': ranked(languages, 0.1),
    priority: 'u=0, i',
    'sec-ch-ua': `"Chromium";v="${version}", "Google Chrome";v="${version}"`,
    'sec-ch-ua-mobile': platform === 'Android' ? '?1' : '?0',
    'sec-ch-ua-platform': `"${platform}"`,
    'user-agent': `Mozilla/5.0 (${platform}) Chrome/${version}.0.0.0 Safari/537.36`,
  };
}

const safari = (random, languages) => ({
  ...NAVIGATION,
  accept: `${HTML},*/*;q=0.8`,
  'accept-encoding': 'gzip, deflate, br',
  'accept-language': ranked(languages.slice(0, 2), 0.1),
  priority: 'u=0, i',
  'user-agent': `Mozilla/5.0 (iPhone) Version/18.${random.below(7)} Safari/604.1`,
});

const firefox = (random, languages) => ({
  ...NAVIGATION,
  ...BY_USER,
  ...(random.happens(0.2) && { 'sec-gpc': '1' }),
  accept: `${HTML},*/*;q=0.8`,
  'accept-encoding': 'gzip, deflate, br, zstd',
  'accept-language': ranked(languages, 1 / languages.length),
  priority: 'u=0, i',
  te: 'trailers',
  'user-agent': `Mozilla/5.0 (X11) Gecko/20100101 Firefox/${140 + random.below(4)}.0`,
});

const curl = () => ({ accept: '*/*', 'user-agent': 'curl/8.5.0' });

const CLIENTS = [
  [65, chrome],
  [23, safari],
  [7, firefox],
  [5, curl],
];

const forwarded = ({ address }) => ({ 'x-forwarded-for': address, 'x-forwarded-proto': 'https' });

const cloudflare = (visitor, random) => ({
  ...forwarded(visitor),
  'cdn-loop': 'cloudflare; loops=1',
  'cf-connecting-ip': visitor.address,
  'cf-ipcountry': visitor.country,
  'cf-ray': idOf(random),
  'cf-visitor': '{"scheme":"https"}',
});

/** By platform: returns the headers that it adds to one request of a visitor. */
export const PLATFORMS = {
  Cloudflare: cloudflare,
  nginx: (visitor, random) => ({
    ...forwarded(visitor),
    ...ids(random, 'x-real-ip x-request-id'),
    'x-forwarded-host': 'shop.test',
  }),
  CloudFront: (visitor, random) => ({
    ...forwarded(visitor),
    ...ids(random, 'via x-amz-cf-id x-amzn-trace-id cloudfront-viewer-address'),
  }),
  Vercel: (visitor, random) => ({
    ...forwarded(visitor),
    ...ids(random, 'x-real-ip x-vercel-id x-vercel-forwarded-for x-vercel-proxied-for'),
    ...ids(random, 'x-vercel-ip-city x-vercel-ip-country-region x-vercel-ip-postal-code'),
    ...ids(random, 'x-vercel-ip-latitude x-vercel-ip-longitude x-vercel-ip-timezone'),
    ...ids(random, 'x-vercel-ip-as-number x-vercel-ja4-digest x-vercel-internal-timing'),
    ...ids(random, 'x-vercel-proxy-signature x-vercel-proxy-signature-ts x-invocation-id'),
    forwarded: `for=${visitor.address};host=shop.test;proto=https;sig=${idOf(random)};exp=1`,
    'x-vercel-ip-country': visitor.country,
  }),
  Render: (visitor, random) => ({
    ...cloudflare(visitor, random),
    ...ids(random, 'rndr-id true-client-ip x-request-start'),
  }),
  Azure: (visitor, random) => ({
    ...forwarded(visitor),
    ...ids(random, 'x-arr-log-id client-ip x-client-ip x-client-port x-forwarded-tlsversion'),
    'max-forwards': '10',
  }),
  'Azure Application Gateway and Kong': (visitor, random) => ({
    ...forwarded(visitor),
    ...ids(random, 'x-appgw-trace-id x-kong-request-id elastic-apm-traceparent'),
  }),
  'Google Cloud Functions': (visitor, random) => ({
    ...forwarded(visitor),
    ...ids(random, 'function-execution-id x-appengine-request-log-id x-appengine-api-ticket'),
    ...ids(random, 'x-appengine-city x-appengine-citylatlong x-appengine-region'),
    ...ids(random, 'x-appengine-user-ip x-appengine-timeout-ms x-cloud-trace-context'),
  }),
  'Envoy with tracers': (visitor, random) => ({
    ...forwarded(visitor),
    ...ids(random, 'traceparent tracestate sentry-trace x-datadog-trace-id x-datadog-parent-id'),
    ...ids(random, 'x-b3-traceid x-b3-spanid x-request-id x-envoy-external-address'),
    baggage: `sentry-trace_id=${idOf(random)},sentry-sampled=true`,
  }),
};

/** Yields the views of one visitor. A browser has its analytics cookies from the second one on. */
function* viewsOfVisitor(random, platform) {
  const [country, ...languages] = weighted(random, AUDIENCE).split(' ');
  const visitor = { country, address: `10.${random.below(256)}.${random.below(256)}.7` };
  const client = weighted(random, CLIENTS);
  const own = client(random, languages);
  const cookie = ['_ga', '_ga_K7', '_fbp', '__cf_bm'].map((name) => `${name}=${idOf(random)}`);
  let ofView = { 'sec-fetch-site': 'cross-site', referer: 'https://search.test/' };
  for (let view = 0; view < VIEWS_PER_VISITOR; view++) {
    const url = weighted(random, PAGES);
    const headers = { ...own, ...(client !== curl && ofView), ...platform(visitor, random) };
    yield { url, headers };
    const referer = `https://shop.test${url}`;
    ofView = { 'sec-fetch-site': 'same-origin', referer, cookie: cookie.join('; ') };
  }
}

/** Returns `count` views as `{ url, headers }`. `platform` is one of {@link PLATFORMS}. */
export function pageViews(random, platform, count) {
  const views = [];
  while (views.length < count) views.push(...viewsOfVisitor(random, platform));
  return views;
}
