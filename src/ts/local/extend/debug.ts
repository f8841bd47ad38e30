/** The lines of `debug`. It only listens to events, so a cache without it does no work for it. */

import { TRACE, type Trace } from '../../base/trace.js';
import type { CacheEvents, SkipReason } from '../../base/types.js';

type Events = CacheEvents & { [TRACE]: Trace };

/** Adds a listener to a cache of either class, and returns a function that removes it. */
export type On = <E extends keyof Events>(
  event: E,
  listener: (payload: Events[E]) => void,
) => () => void;

const EXPLANATIONS: Record<SkipReason, string> = {
  changed: 'the key was written or removed during the load',
  invalidated: 'a tag was invalidated during the load',
  held: 'a call of invalidating holds the key or a tag',
  cancelled: 'the loader was cancelled',
  overtaken: 'a second load of the key has taken its place',
  late: 'the refresh took longer than the entry lives',
  undefined: 'the loader returned undefined; return null for a missing row, or see Cache-Status',
  skipped: 'the loader called skip()',
  shouldCache: 'shouldCache returned false',
  'too-large': 'the value is too large for maxWeight or for the backend',
  expired: 'its TTL has already ended',
  condition: 'ifAbsent or ifVersion was not met',
  disabled: 'the cache has enabled: false',
  unserializable: 'the codec cannot encode the value',
  unavailable: 'the backend has failed',
  'added-tags': 'the loader added a tag that could not be checked; pass the tags in the call',
  'no-lease': 'another client has the right to store the key',
};

/** Quotes a key or a tag, which may come from a request and have line breaks or escape codes. */
const quoted = (text = ''): string => JSON.stringify(text);

/** Prints the events of a cache after its `label`. Returns a function that stops that. */
export function printEvents(on: On, label: string, isLocal: boolean): () => void {
  const print = <E extends keyof Events>(event: E, lineOf: (payload: Events[E]) => string) =>
    on(event, (payload) => {
      // eslint-disable-next-line no-console -- the application has asked for these lines
      console.log(`tidecache: ${label}: ${lineOf(payload)}`);
    });
  const stops = [
    print('hit', ({ key, state }) => `hit ${quoted(key)}${state === 'stale' ? ' (stale)' : ''}`),
    print('miss', ({ key }) => `miss ${quoted(key)}`),
    print('set', ({ key }) => `store ${quoted(key)}`),
    print('skip', ({ key, reason }) => `skip ${quoted(key)} (${reason}): ${EXPLANATIONS[reason]}`),
    print(TRACE, lineOfTrace),
  ];
  if (isLocal) {
    stops.push(print('remove', ({ key, reason }) => `remove ${quoted(key)} (${reason})`));
  }
  return () => {
    for (const stop of stops) {
      stop();
    }
  };
}

function lineOfTrace(trace: Trace): string {
  const key = quoted(trace.key);
  switch (trace.kind) {
    case 'load': {
      const verb = trace.hasFailed ? 'failed after' : 'took';
      return `load ${key} ${verb} ${Math.round(trace.durationMs)} ms`;
    }
    case 'delete':
      return `remove ${key} (deleted)`;
    case 'expire':
      return `remove ${key} (expired)`;
    case 'clear':
      return `remove ${trace.key ? `all in ${key}` : 'all'} (cleared)`;
    case 'invalidate':
      return `remove all with the tags ${JSON.stringify(trace.tags)} (invalidated)`;
  }
}
