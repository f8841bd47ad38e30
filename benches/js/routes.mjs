/** What a request costs a server with `routeCache`, with apicache, and without a cache. */
import { BROWSER, measure, Server, versionsOf } from './apps.mjs';
import { casesOf, figureOf, printHead, printTable } from './report.mjs';
import { chosen } from './rounds.mjs';
import { compare } from './statistics.mjs';

const ABOUT = `Microseconds of CPU time of the server for 1.5 kB of JSON, over 16 connections.
A ratio is the time with routeCache divided by that of the other in the same round.`;

const [NONE, PEER, OURS] = ['no cache', 'apicache', 'routeCache'];
const REQUESTS = 1_000;

let urls = 0;
const CASES = [
  { name: 'hit', target: () => '/stored', isHit: true },
  { name: 'not stored', target: () => '/plain' },
  { name: 'not stored, new URL, browser', target: () => `/plain?${urls++}`, headers: BROWSER },
];

/** Measures each framework, and returns the report. */
export async function runRoutes(options) {
  const versions = versionsOf(['express', 'apicache', 'hono', '@hono/node-server', 'fastify']);
  const cells = [];
  for (const framework of ['Express', 'Hono', 'Fastify']) {
    const cellOf = (one) => ({
      ...one,
      requests: REQUESTS,
      name: `${framework}: ${one.name}`,
      // apicache is for Express, and stores private responses too.
      contestants: framework === 'Express' && one.isHit ? [NONE, PEER, OURS] : [NONE, OURS],
    });
    const own = chosen(CASES.map(cellOf), options);
    const servers = [...new Set(own.flatMap(({ contestants }) => contestants))].map((who) => {
      const parameters = { framework, who, folder: options.folder };
      return new Server(who, process.execPath, parameters, 'routes-server.mjs');
    });
    const results = await measure(own, servers, options);
    cells.push(
      ...own.map(({ name, contestants }, at) => ({ name, contestants, rounds: results[at] })),
    );
  }
  printHead('routes', ABOUT);
  const rows = cells.map(({ name, contestants, rounds }) => {
    const ifIn = (make) => (who) => (contestants.includes(who) ? make(who) : '');
    const ratioTo = (who) => compare(rounds, who, OURS, 'cpuNs')?.median.toFixed(2) ?? '';
    const timeOf = (who) => figureOf(rounds, who, 'cpuNs', 1e3);
    return [name, ...[NONE, PEER, OURS].map(ifIn(timeOf)), ...[NONE, PEER].map(ifIn(ratioTo))];
  });
  const heads = ['µs of CPU', NONE, PEER, OURS, `ratio to ${NONE}`, `to ${PEER}`];
  const rounds = cells.map((cell) => cell.rounds);
  return { tables: [printTable(heads, rows)], cases: casesOf(cells, rounds), versions };
}
