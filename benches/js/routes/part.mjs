/** Measures a server's CPU time per request with `routeCache`, apicache and no cache. */
import { BROWSER, measure, Server, versionsOf } from '../lib/http-servers.mjs';
import { casesOf, figureOf, printHead, printTable, quotient } from '../lib/report.mjs';
import { chosen } from '../lib/rounds.mjs';

const script = new URL('server.mjs', import.meta.url);

const ABOUT = `Microseconds of CPU time of the server for 1.5 kB of JSON, over 16 connections.`;

const [NONE, PEER, OURS] = ['no cache', 'apicache', 'routeCache'];
/** The contestant name of the build that `--before` selects. */
const EARLIER = 'earlier build';
const REQUESTS = 1_000;
const ORIGIN = { origin: 'https://shop.example' };

let urls = 0;
const CASES = [
  { name: 'hit', target: () => '/stored', isHit: true },
  { name: 'hit with Vary', target: () => '/varied', isHit: true, headers: ORIGIN },
  { name: 'hit, handler of 5 ms', target: () => '/slow', isHit: true, requests: 400 },
  { name: 'not stored', target: () => '/plain' },
  { name: 'not stored, new URL, browser', target: () => `/plain?${urls++}`, headers: BROWSER },
  { name: 'hit, browser', target: () => '/shared', isHit: true, headers: BROWSER, isExtra: true },
];

/** Measures each framework, and returns the report. */
export async function runRoutes(options) {
  const versions = versionsOf(['express', 'apicache', 'hono', '@hono/node-server', 'fastify']);
  const cells = [];
  const earlier = options.before ? [EARLIER] : [];
  for (const framework of ['Express', 'Hono', 'Fastify']) {
    const cellOf = (one) => ({
      requests: REQUESTS,
      ...one,
      name: `${framework}: ${one.name}`,
      // apicache runs only the Express hits: it is for Express, and stores private responses too.
      contestants: [
        NONE,
        ...(framework === 'Express' && one.isHit ? [PEER] : []),
        ...earlier,
        OURS,
      ],
    });
    const own = chosen(CASES.map(cellOf), options);
    const servers = [...new Set(own.flatMap(({ contestants }) => contestants))].map((who) => {
      const parameters = {
        framework,
        who,
        folder: who === EARLIER ? options.before : options.folder,
      };
      return new Server(who, parameters, script);
    });
    const results = await measure(own, servers, options);
    cells.push(
      ...own.map(({ name, contestants }, at) => ({ name, contestants, rounds: results[at] })),
    );
  }
  printHead('routes', ABOUT);
  const others = [NONE, PEER, ...earlier];
  const rows = cells.map(({ name, contestants, rounds }) => {
    const ifIn = (make) => (who) => (contestants.includes(who) ? make(who) : '');
    const timeOf = (who) => figureOf(rounds, who, 'cpuNs', 1e3);
    const ratioTo = (who) => quotient(timeOf(OURS), timeOf(who));
    return [name, ...[...others, OURS].map(ifIn(timeOf)), ...others.map(ifIn(ratioTo))];
  });
  const ratios = others.map((who) => `${OURS} / ${who}`);
  const heads = ['µs of CPU', ...others, OURS, ...ratios];
  const rounds = cells.map((cell) => cell.rounds);
  return { tables: [printTable(heads, rows)], cases: casesOf(cells, rounds), versions };
}
