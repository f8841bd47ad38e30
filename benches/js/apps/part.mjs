/** Measures the CPU time per request of Hono and Fastify, with and without the response cache. */
import { BROWSER, measure, Server, versionIn, versionsOf } from '../lib/http-servers.mjs';
import { casesOf, figureOf, printHead, printTable, quotient } from '../lib/report.mjs';
import { chosen } from '../lib/rounds.mjs';

const script = new URL('server.mjs', import.meta.url);

const ABOUT = `Microseconds of CPU time of the server for 1.5 kB of JSON, over 16 connections.`;

let urls = 0;
const CASES = [
  { name: 'hit', target: () => '/stored', isHit: true },
  { name: 'not stored', target: () => '/plain' },
  { name: 'not stored, new URL, browser', target: () => `/plain?${urls++}`, headers: BROWSER },
  { name: 'hit, browser', target: () => '/stored', isHit: true, headers: BROWSER, isExtra: true },
];

/** Measures each framework, and returns the report. */
export async function runApps(options) {
  const versions = versionsOf(['hono', '@hono/node-server', 'fastify']);
  const { folder, before } = options;
  const builds = { 'no cache': undefined, ...(before && { before }), cache: folder };
  const contestants = Object.keys(builds);
  const cells = [];
  for (const framework of ['Hono', 'Fastify']) {
    const cellOf = (one) => ({ ...one, name: `${framework}: ${one.name}` });
    const own = chosen(CASES.map(cellOf), options);
    const start = ([who, build]) => new Server(who, { framework, folder: build }, script);
    const servers = own.length > 0 ? Object.entries(builds).map(start) : [];
    const results = await measure(own, servers, options);
    cells.push(...own.map(({ name }, at) => ({ name, contestants, rounds: results[at] })));
  }
  printHead('apps', ABOUT);
  const heads = contestants.map((who) =>
    who === 'before' ? `cache of ${versionIn(before)}` : who,
  );
  const rows = cells.map(({ name, rounds }) => {
    const timeOf = (who) => figureOf(rounds, who, 'cpuNs', 1e3);
    return [name, ...contestants.map(timeOf), quotient(timeOf('cache'), timeOf('no cache'))];
  });
  return {
    tables: [printTable(['µs of CPU', ...heads, 'cache / no cache'], rows)],
    cases: casesOf(
      cells,
      cells.map(({ rounds }) => rounds),
    ),
    versions,
  };
}
