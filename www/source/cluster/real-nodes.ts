/** A form that connects to the visitor's own nodes, and shows their state and round-trip time. */

import { DistributedCache } from 'tidecache/cluster';

import { every } from '../shell/frames';
import { fillTable, write } from '../shell/table';
import { describe } from '../shell/trouble';

const LOOK_MS = 1_000;

/** The markup of the form and its table of nodes. */
export const REAL_NODES_MARKUP = `
  <h2 id="real-title">Connect to your own nodes</h2>
  <p class="note">The nodes must allow this page in their option <code>origins</code>. Only this
    form connects to other machines.</p>
  <form class="real" autocomplete="off">
    <div class="field"><label for="addresses">Addresses, separated by spaces</label>
      <input id="addresses" name="addresses" placeholder="ws://127.0.0.1:5000" spellcheck="false" />
    </div>
    <div class="field"><label for="token">Token, if the nodes need one</label>
      <input id="token" name="token" spellcheck="false" /></div>
    <div class="buttons"><button type="submit">Connect</button>
      <span class="note" role="status"></span></div>
  </form>
  <div class="scroll"><table class="health"><caption class="unseen">Health</caption></table></div>`;

/** Handles the form in `place` until `signal` is aborted. */
export function watchRealNodes(place: HTMLElement, signal: AbortSignal): void {
  const form = place.querySelector('form')!;
  const say = (text: string): void => {
    write(form.querySelector('[role=status]')!, text);
  };
  let cache: DistributedCache | undefined;
  const show = (): void => {
    const rows = cache?.nodes.map(({ id, state, rttMs }) => [id, state, `${rttMs.toFixed(1)} ms`]);
    if (rows !== undefined) {
      fillTable(place.querySelector('table')!, ['node', 'state', 'round trip'], rows);
    }
  };
  /** Closes the client, and removes what it has shown. */
  const disconnect = (): void => {
    void cache?.close();
    cache = undefined;
    say('');
    place.querySelector('thead')?.remove();
    place.querySelector('tbody')?.remove();
  };
  const report = (client: DistributedCache, text: string): void => {
    if (client === cache) {
      say(text);
      show();
    }
  };
  form.addEventListener('input', disconnect);
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    disconnect();
    const data = new FormData(form);
    const nodes = (data.get('addresses') as string).split(/\s+/).filter((text) => text !== '');
    const token = data.get('token') as string;
    try {
      cache = new DistributedCache({ nodes, ...(token !== '' && { token }) });
    } catch (error) {
      say(describe(error));
      return;
    }
    const client = cache;
    say('Connecting');
    client.connect().then(
      () => {
        report(client, 'Connected.');
      },
      (error: unknown) => {
        report(client, describe(error));
      },
    );
  });
  every(LOOK_MS, signal, show);
  signal.addEventListener('abort', disconnect);
}
