/**
 * A cluster in one page: three nodes in web workers, and a client. The server only serves the
 * static files.
 */

import { CacheQuorumError, DistributedCache } from 'tidecache/cluster';

const EPOCH = 1;
const DRAW_MS = 250;
const LOG_LINES = 12;
const VISITORS = 8;

const byId = (id) => document.getElementById(id);
const form = byId('calls');

/** The nodes by id. Each has a worker, and a client that queries only this node. */
const nodes = new Map();
for (const id of ['a', 'b', 'c']) nodes.set(id, start(id));

/** The client of the whole cluster. By default, reads and writes need two of the three nodes. */
const cache = new DistributedCache({ nodes: addresses(), epoch: EPOCH, defaultTtl: '10m' });

/** Starts an empty node in a new worker. */
function start(id) {
  // Bundlers recognize this exact pattern, and so find the worker's file.
  const worker = new Worker(new URL('./node.mjs', import.meta.url), { type: 'module', name: id });
  const alone = new DistributedCache({ nodes: [{ id, address: openPort(worker) }] });
  return { worker, alone, port: openPort(worker) };
}

/** Opens a `MessageChannel` to the worker's node, and returns the page's port. */
function openPort(worker) {
  const { port1, port2 } = new MessageChannel();
  worker.postMessage('attach', [port2]);
  return port1;
}

/** Returns the ids and ports of the nodes. Keys are assigned to nodes by id. */
function addresses() {
  return Array.from(nodes, ([id, { port }]) => ({ id, address: port }));
}

/** Terminates a worker, which loses its node's data. The cluster's client is not notified. */
function terminate(id) {
  const { worker, alone } = nodes.get(id);
  worker.terminate();
  void alone.close();
  nodes.get(id).worker = undefined;
  log(`node ${id} ended, and its memory with it`);
}

/** Starts a new worker to replace a terminated one. */
async function replace(id) {
  nodes.set(id, start(id));
  // Only one address changes, not the epoch or the ids, so no keys move and calls in flight are not
  // affected.
  await cache.reconfigure(addresses(), EPOCH);
  log(`node ${id} is back, empty; what is written from now on reaches it`);
}

// Manual reads and writes from the form.

const shown = (value) => (value === undefined ? 'nothing' : JSON.stringify(value));

/** Runs one call, and logs its result or error. */
async function call(what, work) {
  const began = performance.now();
  const took = () => `${(performance.now() - began).toFixed(1)} ms`;
  try {
    log(`${what}: ${await work()} (${took()})`);
  } catch (error) {
    log(`${what}: ${describe(error)} (${took()})`, 'trouble');
  }
  await drawHeld();
}

/** Returns a one-line description of an error. */
function describe(error) {
  if (!(error instanceof CacheQuorumError)) return `${error.code ?? error.name}: ${error.message}`;
  const { code, received, required, causes } = error;
  const reasons = causes.map(({ node, state }) => `${node} ${state}`).join(', ');
  return `${code}, ${required} nodes were needed and ${received} answered: ${reasons}`;
}

form.addEventListener('submit', (event) => {
  event.preventDefault();
  const [key, value] = [form.elements.key.value, form.elements.value.value];
  if (event.submitter?.value === 'read') {
    void call(`get ${key}`, async () => shown(await cache.get(key)));
  } else {
    void call(`set ${key} to ${shown(value)}`, async () => {
      await cache.set(key, value);
      return 'two of three have it';
    });
  }
});

// The load test.

const counts = { done: 0, failed: 0, wrong: 0 };
let isLoaded = false;

/** Simulates a visitor who repeatedly writes a number to a private key and reads it back. */
async function visit(visitor) {
  const key = `visitor ${visitor}`;
  for (let number = 0; isLoaded; number++) {
    try {
      await cache.set(key, number);
      const read = await cache.get(key);
      counts.done += 2;
      // A miss is allowed, but an old value is not.
      if (read !== undefined && read !== number) counts.wrong += 1;
    } catch {
      counts.failed += 1;
    }
    // Yield to the event loop, so that the page stays responsive.
    await new Promise((resolve) => setTimeout(resolve));
  }
}

byId('load').addEventListener('click', () => {
  isLoaded = !isLoaded;
  write(byId('load'), isLoaded ? 'Stop' : 'Start');
  for (let visitor = 0; isLoaded && visitor < VISITORS; visitor++) void visit(visitor);
});

// Rendering.

const [template] = byId('nodes').children;
const cards = new Map();
for (const id of nodes.keys()) {
  const card = template.cloneNode(true);
  card.querySelector('h3').textContent = `Node ${id}`;
  card.querySelector('button').addEventListener('click', () => {
    if (nodes.get(id).worker !== undefined) terminate(id);
    else void replace(id).catch((error) => log(describe(error), 'trouble'));
    draw();
  });
  cards.set(id, card);
}
byId('nodes').replaceChildren(...cards.values());

/** Sets an element's text only if it has changed, so that screen readers do not repeat it. */
function write(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

function draw() {
  for (const { id, state, rttMs } of cache.nodes) {
    const card = cards.get(id);
    const isThere = nodes.get(id).worker !== undefined;
    card.dataset.state = state;
    const meanings = {
      up: `Up, answers in ${rttMs.toFixed(1)} ms`,
      suspect: 'Suspect: does not answer',
      down: 'Down: there is no link to it',
    };
    write(card.querySelector('.state'), meanings[state]);
    write(card.querySelector('button'), isThere ? `Terminate ${id}` : `Start ${id} anew`);
  }
  for (const [name, count] of Object.entries(counts)) {
    write(byId(name), count.toLocaleString('en'));
  }
  byId('failed').classList.toggle('trouble', counts.failed > 0);
  byId('wrong').classList.toggle('trouble', counts.wrong > 0);
}

/** Shows the value that each node holds for the key in the form. */
async function drawHeld() {
  const key = form.elements.key.value;
  const ask = async ([id, { worker, alone }]) => {
    const held = cards.get(id).querySelector('.held');
    if (worker === undefined) return write(held, 'Its worker has ended');
    const value = await alone.get(key).catch(() => undefined);
    const isCurrent = nodes.get(id).worker === worker && form.elements.key.value === key;
    if (isCurrent) write(held, value === undefined ? 'Holds nothing' : `Holds ${shown(value)}`);
  };
  await Promise.all(Array.from(nodes, ask));
}

function log(text, kind = '') {
  const line = document.createElement('li');
  line.textContent = text;
  line.className = kind;
  byId('log').prepend(line);
  while (byId('log').childElementCount > LOG_LINES) byId('log').lastElementChild.remove();
}

setInterval(() => {
  draw();
  void drawHeld();
}, DRAW_MS);

/** Waits for the nodes, whose workers may still be starting. */
async function connect() {
  for (;;) {
    try {
      await cache.connect();
      return log('two of three can be reached');
    } catch (error) {
      log(describe(error), 'trouble');
      if (!(error instanceof CacheQuorumError)) return;
    }
  }
}

void connect();
