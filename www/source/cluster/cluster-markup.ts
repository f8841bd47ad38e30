/** The markup of the cluster panel. */

import { CODE_BOX } from '../shell/code';
import { slider } from '../shell/slider';
import { REAL_NODES_MARKUP } from './real-nodes';

/** The HTML of the whole cluster panel. */
export const CLUSTER_MARKUP = `
  <header>
    <h1>Cluster</h1>
    <p class="lead">A <code>DistributedCache</code> whose nodes are workers of this page. Kill a
      node and its entries are gone; pause it and its messages wait; cut it off and it keeps old
      entries.</p>
  </header>
  <div class="beside">
    <div class="halves">
      <section class="card" aria-labelledby="ring-title">
        <h2 id="ring-title">The nodes</h2>
        <ul class="legend"><li><i class="violet"></i>write</li><li><i class="sea"></i>read</li>
          <li><i class="quiet"></i>other</li><li><i class="copy"></i>replica</li></ul>
        <p class="note placed" role="status"></p>
        <svg class="cluster" role="img" aria-label="The nodes"></svg>
      </section>
      <div>
        <section class="card" aria-labelledby="nodes-title">
          <h2 id="nodes-title">Kill, pause or cut off a node</h2>
          <div class="scroll" tabindex="0" role="region" aria-label="Nodes and what they store">
            <table class="nodes">
              <thead><tr><th scope="col">node</th><th scope="col">state</th>
                <th scope="col">replica</th><th scope="col">stores</th>
                <th scope="col">actions</th></tr></thead>
              <tbody></tbody>
            </table>
          </div>
          <p class="note">The state as the client sees it, which replica of the key the node is, and
            the version that it stores.</p>
          <p class="note restarted" role="status"></p>
          <p class="note why-empty" role="status"></p>
        </section>
        <section class="card" aria-labelledby="log-title">
          <h2 id="log-title">What happened</h2>
          <div role="log" aria-live="off" aria-labelledby="log-title"><ol class="log"></ol></div>
        </section>
      </div>
    </div>
    <form class="card" autocomplete="off">
      <fieldset>
        <legend>Requests</legend>
        <div class="field"><label for="key">Key</label>
          <input id="key" name="key" value="tide" spellcheck="false" maxlength="64" /></div>
        <div class="buttons">
          <button type="button" class="write-one">Write</button>
          <button type="button" class="read-one">Read</button>
          <button type="button" class="keep" aria-pressed="true">Repeat</button>
        </div>
        <p class="note outcome"></p>
      </fieldset>
      <dl class="counts">
        <div><dt>repairs</dt><dd class="repairs">0</dd></div>
        <div><dt>hints</dt><dd class="hints">0</dd></div>
        <div><dt>failed</dt><dd class="failed">0</dd></div>
        <div><dt>outdated reads</dt><dd class="wrong">0</dd></div>
      </dl>
      <fieldset>
        <legend>Replicas and quorums</legend>
        ${slider({ name: 'nodes', label: 'Nodes', min: 3, max: 7, value: 5 })}
        ${slider({ name: 'copies', label: 'Replicas', note: '(N)', min: 1, max: 5, value: 3 })}
        ${slider({ name: 'read', label: 'Read quorum', note: '(R)', min: 1, max: 5, value: 2 })}
        ${slider({ name: 'write', label: 'Write quorum', note: '(W)', min: 1, max: 5, value: 2 })}
        <p class="note trouble refused" role="status"></p>
      </fieldset>
    </form>
    <div>
      <section class="card" aria-labelledby="holds-title">
        <h2 id="holds-title">What is guaranteed now</h2>
        <p class="holds" role="status"></p>
      </section>
      <section class="card" aria-labelledby="code-title">
        <h2 id="code-title">The code for this cluster</h2>
        ${CODE_BOX}
      </section>
      <section class="card real-nodes" aria-labelledby="real-title">${REAL_NODES_MARKUP}</section>
    </div>
  </div>`;
