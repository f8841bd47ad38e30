/** A cache to try on the first screen: it survives a reload, and a delete reaches all tabs. */

import { TTLCache } from 'tidecache';
import { broadcast } from 'tidecache/channel';
import { indexedDb } from 'tidecache/persist';

import { write } from '../shell/table';
import { showTrouble } from '../shell/trouble';

const NAME = 'tidecache-playground-saved';

/** Runs the cache for the status line and the buttons in `place`, until `signal` is aborted. */
export function runSaved(place: Element, signal: AbortSignal): void {
  if (signal.aborted) {
    return;
  }
  const cache = new TTLCache<string>({
    defaultTtl: '1h',
    persist: indexedDb(NAME),
    channel: broadcast(NAME),
  });
  signal.addEventListener('abort', () => void cache.close());
  const show = async (): Promise<void> => {
    // Flush first, so that a value shown as cached is sure to survive a reload.
    await cache.flush();
    const time = await cache.get('time');
    const text =
      time === undefined
        ? 'Nothing is cached. Load the current time.'
        : `Cached at ${time}. Reload, or delete it in a second tab.`;
    write(place.querySelector('[role=status]')!, text);
  };
  const onClick = (selector: string, work: () => Promise<unknown>): void => {
    const listener = (): void => void work().catch(showTrouble);
    place.querySelector(selector)!.addEventListener('click', listener, { signal });
  };
  onClick('.load', () => cache.getOrSet('time', () => new Date().toLocaleTimeString()));
  onClick('.delete', () => cache.delete('time'));
  const update = (): void => {
    show().catch((error: unknown) => {
      // Leaving the panel closes the cache, also in the middle of an update.
      if (!signal.aborted) showTrouble(error);
    });
  };
  cache.subscribe('time', update);
  update();
}
