/**
 * Explains how a response is cached. The verdict and the windows have one source: a real cache is
 * asked at many times, and each window ends where its answer changes.
 */

import type { Explanation, Question, Span } from './explanation';
import { whyAsked, whyNotStale } from './reasons';
import { whereStricter } from './stricter';
import { textOf, Trial, type Origin, type Outcome } from './trial';

const VERDICTS = {
  hit: 'Served from the cache, fresh; the server is not asked.',
  stale: 'Served from the cache, stale.',
  revalidated: 'The server is asked whether it has changed. It has not: served from the cache.',
  miss: 'Sent to the server; the cache does not answer.',
  forbidden: 'The cache answers 504; the server is not asked.',
  failed: 'The server is down, and nothing stored may be served instead: the request fails.',
};

/** Caches count seconds up to here (RFC 9111, 1.2.2), so a longer window has no limit. */
const SECONDS_MAX = 2 ** 31;

const eventOf = ({ events }: Outcome, type: string) => events.find((one) => one.type === type);
const isServed = ({ member }: Outcome): boolean => member.includes(';hit');

function kindOf(outcome: Outcome): keyof typeof VERDICTS {
  if (outcome.response === undefined) return 'failed';
  if (isServed(outcome)) return eventOf(outcome, 'stale') ? 'stale' : 'hit';
  if (outcome.asked === undefined) return 'forbidden';
  return eventOf(outcome, 'revalidated') ? 'revalidated' : 'miss';
}

/** Returns what a cache does `laterSeconds` after it received the response. */
export async function explain(question: Question): Promise<Explanation> {
  const trial = new Trial(question.pasted, question.cache === 'shared');
  try {
    return await explainBy(trial, question);
  } finally {
    await trial.close();
  }
}

async function explainBy(trial: Trial, question: Question): Promise<Explanation> {
  const { laterSeconds, isOriginDown } = question;
  const first = await trial.send(0, 'first');
  const isStored = eventOf(first, 'stored') !== undefined;
  const firstAge = Math.min(Number(/^\d+/.exec(trial.response.get('age') ?? '') ?? 0), SECONDS_MAX);
  const spans = isStored ? await spansOf(trial, firstAge) : [];
  const down = isOriginDown ? await trial.send(laterSeconds, 'unreachable') : undefined;
  // This comes last, because it may replace the stored response.
  const up = await trial.send(laterSeconds, 'up');
  const outcome = down ?? up;
  const kind = kindOf(outcome);
  const age = firstAge + laterSeconds;
  const forward = /;fwd=([\w-]+)/.exec(up.member)?.[1];
  const facts = { ...question, trial, isStored, forward, spans, age, firstAge };
  const reported = [eventOf(first, 'refused'), eventOf(outcome, kind === 'miss' ? '' : kind)];
  const reasons = [
    ...reported.flatMap((event) => (event ? [`${event.type}: ${event.reason}`] : [])),
    ...(forward === undefined ? [] : whyAsked(facts, kind === 'miss')),
    ...(kind === 'failed' && isStored ? [whyNotStale(facts)] : []),
    ...whereStricter(facts, eventOf(first, 'refused')?.reason, kind === 'failed'),
  ];
  const stored = kindOf(up) === 'hit' ? 'fresh' : 'stale';
  const isUnusable = forward !== undefined && forward !== 'stale';
  return {
    verdict: VERDICTS[kind],
    reasons,
    spans,
    age,
    state: isStored ? (isUnusable ? 'stored, but not served as it is' : stored) : 'not stored',
    status: outcome.response?.status ?? 0,
    cacheStatus: textOf(outcome.response?.headers.get('cache-status') ?? ''),
    asked: outcome.asked && addedTo(trial.request, outcome.asked),
  };
}

/** Finds the windows. Each test holds from the response's arrival until some time. */
async function spansOf(trial: Trial, firstAge: number): Promise<Span[]> {
  const endOf = async (origin: Origin, holds: (outcome: Outcome) => boolean): Promise<number> => {
    // A moment later, so that it does not matter whether a window includes its end.
    const holdsAt = async (seconds: number) => holds(await trial.send(seconds + 0.001, origin));
    if (!(await holdsAt(0))) return firstAge;
    if (await holdsAt(SECONDS_MAX)) return Infinity;
    let [held, ended] = [0, SECONDS_MAX];
    while (ended - held > 1) {
      const middle = Math.floor((held + ended) / 2);
      [held, ended] = (await holdsAt(middle)) ? [middle, ended] : [held, middle];
    }
    return firstAge + ended;
  };
  const fresh = await endOf('failing', (one) => kindOf(one) === 'hit');
  const unasked = await endOf('failing', (one) => isServed(one) && one.asked === undefined);
  // `detail` names the failure for which a stale response stands in.
  const atOnce = await endOf('failing', (one) => isServed(one) && !one.member.includes(';detail'));
  const onError = await endOf('failing', isServed);
  const offline = await endOf('unreachable', isServed);
  const spans: (Span & { after: number })[] = [
    { name: 'fresh', kind: 'fresh', from: 0, to: fresh, after: firstAge },
    { name: 'max-stale', kind: 'revalidate', from: fresh, to: unasked, after: fresh },
    {
      name: 'stale-while-revalidate',
      kind: 'revalidate',
      from: unasked,
      to: atOnce,
      after: unasked,
    },
    { name: 'stale-if-error', kind: 'error', from: fresh, to: onError, after: atOnce },
    { name: 'if the server is down', kind: 'offline', from: fresh, to: offline, after: onError },
  ];
  // A window counts only if it lasts longer than the one before it.
  return spans.filter(({ to, after }) => to > after);
}

/** Returns the header lines that the cache added to the pasted request, or changed in it. */
function addedTo(pasted: Headers, request: Request): string[] {
  return [...request.headers]
    .filter(([name, value]) => pasted.get(name) !== value)
    .map(([name, value]) => `${name}: ${textOf(value)}`);
}
