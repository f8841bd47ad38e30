/**
 * The costs that have risen on purpose since the previous release. A price has:
 *
 * - `programs` and `episodes`: patterns of the names to which it applies;
 * - `counts`: the names of the counts that rise;
 * - `times`, `plus` or both: a count may reach its old value multiplied by `times`, plus `plus`;
 * - `changelog`: the words in CHANGELOG.md that tell users of it.
 */
export const PRICES = [
  {
    programs: /redis/i,
    episodes: /^many writes$/,
    counts: ['commands'],
    times: 1.5,
    changelog: 'each removal of a key, tag or namespace sends one more pipelined command',
  },
  {
    programs: /Redis Cluster/,
    episodes: /^a quiet time$/,
    counts: ['commands'],
    times: 1.4,
    changelog: 'after a removal, an idle cache sends a `PING` every ten seconds',
  },
  // In a Cluster, each repeated removal is a script of its own.
  {
    programs: /Redis Cluster/,
    episodes: /^(a renewed password|a silent server|reset connections)$/,
    counts: ['commands', 'network kB'],
    times: 1.5,
    changelog: 'repeats its removals of the last minute',
  },
  // The calls that fail in 0.13.0 run no loader.
  {
    programs: /Redis Cluster/,
    episodes: /^a renewed password$/,
    counts: ['loads'],
    times: 1.8,
    changelog: 'A renewed Redis username or password reaches a Cluster',
  },
  // 0.13.0 stores nothing while its clear is pending, so it has fewer entries afterwards.
  {
    programs: /Redis Cluster/,
    episodes: /^clear\(\) among many keys$/,
    counts: ['keys'],
    times: 1.6,
    changelog: 'A slow `clear()` no longer makes other calls fail',
  },
];
