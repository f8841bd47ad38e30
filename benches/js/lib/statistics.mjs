/** The few statistics that the reports need. */

/** Returns the middle value, or the mean of the two in the middle. */
export function median(values) {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
}

/** Returns the geometric mean: ratios are averaged so that twice and half cancel out. */
export function geometricMean(values) {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}

/** Returns the least and the greatest value. */
export function spread(values) {
  return { least: Math.min(...values), greatest: Math.max(...values) };
}

/** With fewer rounds, no ratio is reported, because one disturbed run would weigh too much. */
export const ROUNDS_MIN = 5;

/**
 * Returns the time ratios `peer / ours` of a case, which are above 1 if ours is faster, or
 * `undefined` if there are too few rounds. Both times of a ratio are from the same round, at most
 * minutes apart.
 */
export function compare(rounds, ours, peer, clock) {
  if (rounds.length < ROUNDS_MIN) return undefined;
  const ratios = rounds.map((round) => round[peer][clock] / round[ours][clock]);
  return { ratios, median: median(ratios), ...spread(ratios) };
}
