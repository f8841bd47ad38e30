/** A mock origin for the stored responses. It opens no socket. */

export const BASE = 'http://origin.test';

/** The requests, as [path, headers]. */
export const ASKED = [
  ['/text'],
  ['/empty'],
  ['/gone'],
  ['/long'],
  ['/vary', { 'accept-language': 'de' }],
  ['/vary', { 'accept-language': 'is' }],
  ['/user', { authorization: 'Bearer ada' }],
  ['/user', { authorization: 'Bearer alan' }],
  ['/part', { range: 'bytes=100-199' }],
  ['/cookie'],
  ['/q?a=1&b=%2F%20x'],
];

const bytes = (length) => Uint8Array.from({ length }, (_, at) => (at * at) % 251);

/** Body, status and fields by path. */
const ANSWERS = {
  '/text': () => [
    'text of the page',
    200,
    { 'content-type': 'text/plain; charset=utf-8', etag: '"v1"' },
  ],
  '/empty': () => [''],
  '/gone': () => ['not here', 404],
  '/long': () => [
    bytes(300_000),
    200,
    { 'content-type': 'application/octet-stream', 'cache-tag': 'big, files' },
  ],
  '/vary': (of) => [`in ${of('accept-language')}`, 200, { vary: 'accept-language' }],
  '/user': (of) => [`for ${of('authorization')}`],
  '/part': () => [
    bytes(1_000).slice(100, 200),
    206,
    { 'content-range': 'bytes 100-199/1000', etag: '"p"' },
  ],
  '/app.js': () => ['revision of /app.js', 200, { 'content-type': 'text/javascript' }],
  '/cookie': () => ['with a cookie', 200, { 'set-cookie': 'a=b; Path=/' }],
};

/** A mock `fetch`. Every response is fresh for a hundred years. */
export async function origin(input, init) {
  const request = new Request(input, init);
  const answer = ANSWERS[new URL(request.url).pathname] ?? (() => [`? ${request.url}`]);
  const [body, status = 200, more = {}] = answer((name) => request.headers.get(name));
  const headers = {
    'cache-control': 'max-age=3153600000',
    date: new Date().toUTCString(),
    'x-say': 'say "x"',
    ...more,
  };
  return new Response(body, { status, statusText: status === 200 ? 'Fine' : '', headers });
}

/** Answers the requests of {@link moreCaches}. */
export async function moreOrigin(input, init) {
  const request = new Request(input, init);
  const { pathname } = new URL(request.url);
  const user = request.headers.get('x-user') ?? 'all';
  const headers = { 'cache-control': 'public, max-age=3153600000', 'content-type': 'text/html' };
  const response = new Response(`${pathname} for ${user} ${await request.text()}`, { headers });
  // Make the response look like one for which `fetch` has followed a redirect.
  const moved = { url: { value: `${BASE}/new` }, redirected: { value: true } };
  return pathname === '/moved' ? Object.defineProperties(response, moved) : response;
}

/** The page that the cache `own` precaches. */
export const PAGES = [{ url: `${BASE}/about.html`, revision: '1' }];

/** Returns more caches by name: their options, and requests as [path, init, strategy]. */
export function moreCaches({ CacheFirst }) {
  const cacheKeyWillBeUsed = async ({ request }) =>
    `${request.url}?body=${encodeURIComponent(await request.clone().text())}`;
  const posts = new CacheFirst({ cacheName: 'posts', plugins: [{ cacheKeyWillBeUsed }] });
  const post = (body) => ['/graphql', { method: 'POST', body }, posts];
  const moved = ['/moved', {}, new CacheFirst({ cacheName: 'moved' })];
  const of = (user) => ['/me', { headers: { 'x-user': user } }];
  return {
    own: [{}, [moved, post('{ ebb }'), post('{ flood }')]],
    shared: [{ shared: true }, [['/public', { headers: { cookie: 'user=ada' } }]]],
    users: [{ partition: (request) => request.headers.get('x-user') }, [of('ada'), of('alan')]],
  };
}
