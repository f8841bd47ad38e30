/** What the cluster panel says about its guarantees, and about a miss or a failure. */

import { CacheQuorumError } from 'tidecache/cluster';

import { describe } from '../shell/trouble';
import { TTL_MS, type Quorums, type WorldNode } from './cluster-world';

const list = new Intl.ListFormat('en');

/** Describes what these quorums guarantee while `missing` nodes are unreachable. */
export function guarantee({ copies, read, write }: Quorums, missing: number): string {
  const overlap = `A read never returns a value older than the last confirmed write, but it may
    miss. A write reaches at least ${write} of the ${copies} replicas and a read asks ${read}, so
    they have a node in common. If a node that the read asks has restarted empty since the write,
    the read may miss, even though another node still has the value. A write that fails is not
    undone, so a later read may return its value.`;
  const spare = (quorum: number): string =>
    copies === quorum ? 'none' : `${copies - quorum} of the ${copies}`;
  if (missing === 0) {
    return `${overlap} Of a key's replicas, reads can do without ${spare(read)}, writes without
      ${spare(write)}.`;
  }
  const able = (what: string, quorum: number): string =>
    missing <= copies - quorum
      ? `every ${what} still succeeds`
      : `a ${what} fails if more than ${copies - quorum} of its key's ${copies} replicas are
        missing`;
  const result =
    read === write ? able('read or write', read) : `${able('read', read)}; ${able('write', write)}`;
  const word = missing === 1 ? 'One node is' : `${missing} nodes are`;
  return `${word} out of reach: ${result}. ${overlap}`;
}

/** Says which nodes have restarted and do not have the key, or returns `''`. */
export function emptied(ids: readonly string[]): string {
  return ids.length === 0 ? '' : `Restarted empty, and without this key: ${list.format(ids)}.`;
}

/**
 * Says why these restarted nodes stay empty, or returns `''`. A restarted node rejects every
 * version from before its start, also from a read repair (`src/cluster/replica/mod.rs`).
 */
export function whyEmpty(ids: readonly string[], replicas: readonly string[]): string {
  const others = ids.filter((id) => !replicas.includes(id));
  const sentences = [];
  if (others.length < ids.length) {
    sentences.push(
      'Reads do not refill a restarted replica. It may have lost a newer write or a delete, so ' +
        'it rejects values from before its start. Write the key again to fill it.',
    );
  }
  if (others.length > 0) {
    const verb = others.length === 1 ? 'is not a replica' : 'are not replicas';
    sentences.push(`${list.format(others)} ${verb} of this key.`);
  }
  return sentences.join(' ');
}

/** Says what may still come of a failed call, or returns `''`. */
export function aftermath(error: unknown): string {
  const mayTakeEffect = error instanceof CacheQuorumError && error.indeterminate;
  return mayTakeEffect ? 'It may still take effect, so a later read may return it.' : '';
}

/** Returns why a read has missed. `writtenAt` is when the last confirmed write of its key began. */
export function whyMissed(replicas: readonly WorldNode[], writtenAt: number | undefined): string {
  if (writtenAt === undefined) {
    return 'No write of this key was confirmed.';
  }
  if (performance.now() - writtenAt >= TTL_MS) {
    return `The value has expired after ${TTL_MS / 60_000} minutes.`;
  }
  const restarted = replicas.filter((node) => (node.restartedAt ?? -Infinity) > writtenAt);
  if (restarted.length === 0) {
    return 'Too few of the replicas that answered could confirm the value.';
  }
  return (
    `${list.format(restarted.map(({ id }) => id))} restarted empty and may have lost a newer ` +
    'write, so too few replicas can confirm a value.'
  );
}

/** Describes an error. For a failed quorum, it names the key's replicas that did not count. */
export function failure(error: unknown, replicas: readonly WorldNode[]): string {
  if (!(error instanceof CacheQuorumError)) {
    return describe(error);
  }
  // A call fails as soon as it cannot succeed, so a healthy node may not have answered yet.
  const troubles = replicas.flatMap(({ id, fate }) => {
    const state = error.causes.find(({ node }) => node === id)?.state ?? 'pending';
    if (fate !== 'well') {
      return [`${id} is down (${fate})`];
    }
    const what = state === 'refused' ? 'has refused, as just after a start' : 'has not answered';
    return state === 'pending' ? [] : [`${id} ${what}`];
  });
  const but = troubles.length === 0 ? 'too few have answered' : list.format(troubles);
  return `${error.code}, ${error.required} of ${replicas.length} replicas are needed, but ${but}`;
}

/** Returns a sentence that lists the replicas of a key. */
export function placement(key: string, replicas: readonly string[]): string {
  const [first, ...others] = replicas;
  const rest = others.length === 0 ? '' : `, then to ${others.join(', ')}`;
  return `"${key}" belongs to ${first}${rest} (rendezvous hashing).`;
}
