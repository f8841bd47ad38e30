/** The cluster panel. Its nodes run in workers, which the visitor can kill, pause or cut off. */

import '../../style/live.css';
import { callWith, copyOnClick, showCode } from '../shell/code';
import { drawingMs, every, onFrames } from '../shell/frames';
import { Panel } from '../shell/panel';
import { sayMeaning } from '../shell/slider';
import { write } from '../shell/table';
import { describe, showTrouble } from '../shell/trouble';
import { ClusterDrawing, type NodeLook } from './cluster-drawing';
import { CLUSTER_MARKUP } from './cluster-markup';
import {
  aftermath,
  emptied,
  failure,
  guarantee,
  placement,
  whyEmpty,
  whyMissed,
} from './cluster-words';
import { nodeName, World, type Quorums, type WorldNode } from './cluster-world';
import { watchRealNodes } from './real-nodes';

const LOG_LINES = 8;
const PACE_MS = 700;
const NO_KEY = 'Enter a key.';
const FROM_FAILED_WRITE = 'Its write had failed, but has taken effect.';

/** The panel at the address `#/cluster`. */
export class ClusterPanel extends Panel {
  /** The element's name. */
  static readonly tag = 'cluster-panel';

  protected readonly markup = CLUSTER_MARKUP;

  #world: World | undefined;
  #drawing: ClusterDrawing | undefined;
  #written = 0;
  /** The latest acknowledged write for each key. A read must not return an older number. */
  readonly #acknowledged = new Map<string, { number: number; began: number }>();
  /** The numbers of the writes that have failed. A read may still return one of them. */
  readonly #failedWrites = new Set<number>();
  /** Why the sliders' settings are refused, or `''`. */
  #refusal = '';
  #underWay: { kind: string; label: string } = { kind: 'quiet', label: '' };
  #counts = { failed: 0, wrong: 0 };
  /** Whether writes and reads repeat automatically. They start when enough nodes are ready. */
  #isRepeated = true;
  #isReady = false;

  protected start(signal: AbortSignal): void {
    this.#open();
    this.listen('form', 'input', ({ target }) => {
      if ((target as HTMLInputElement).type === 'range') {
        this.#open();
      } else {
        write(this.find('.outcome'), '');
        this.#draw().catch(showTrouble);
      }
    });
    this.listen('form', 'submit', (event) => {
      event.preventDefault();
      void this.#write();
    });
    this.listen('.write-one', 'click', () => void this.#write());
    this.listen('.read-one', 'click', () => void this.#read());
    this.listen('.keep', 'click', () => {
      this.#isRepeated = !this.#isRepeated;
      this.find('.keep').setAttribute('aria-pressed', String(this.#isRepeated));
      // Screen readers should not announce the log while requests repeat automatically.
      this.find('[role=log]').setAttribute('aria-live', this.#isRepeated ? 'off' : 'polite');
    });
    let turn = 0;
    every(PACE_MS, signal, () => {
      if (this.#isRepeated && this.#isReady && !document.hidden && this.#key() !== '') {
        void (turn++ % 2 === 0 ? this.#write() : this.#read());
      }
    });
    onFrames(signal, (now) => this.#drawing?.advance(now));
    every(drawingMs(), signal, () => {
      this.#draw().catch(showTrouble);
    });
    copyOnClick(this.find('.copy'), () => this.find('.code pre').textContent, signal);
    watchRealNodes(this.find('.real-nodes'), signal);
    signal.addEventListener('abort', () => {
      this.#isRepeated = false;
      this.#world?.close();
      this.#world = undefined;
    });
  }

  /** Starts a cluster with the sliders' settings. If they are refused, the running one stays. */
  #open(): void {
    const quorums = this.#quorums();
    const running = this.#world;
    this.#refusal = '';
    try {
      if (JSON.stringify(quorums) !== JSON.stringify(running?.quorums)) {
        const world = new World(quorums, (id, direction) => {
          const { kind, label } = this.#underWay;
          this.#drawing?.send(id, direction, kind, label);
        });
        running?.close();
        this.#enter(world);
      }
    } catch (error) {
      const { copies, read, write } = running?.quorums ?? quorums;
      const stays =
        running && ` The cluster runs on with N = ${copies}, R = ${read}, W = ${write}.`;
      this.#refusal = `These quorums are refused: ${describe(error)}.${stays ?? ''}`;
    }
    write(this.find('.refused'), this.#refusal);
    this.#showGuarantee();
  }

  /** Shows a new cluster, and nothing of the last one. */
  #enter(world: World): void {
    this.#world = world;
    this.#acknowledged.clear();
    this.#failedWrites.clear();
    this.#counts = { failed: 0, wrong: 0 };
    this.#written = 0;
    this.#isReady = false;
    write(this.find('.outcome'), '');
    this.find('.log').replaceChildren();
    showCode(this.find('.code pre'), codeFor(world.quorums));
    const { nodes } = world;
    const ids = nodes.map(({ id }) => id);
    this.#drawing = new ClusterDrawing(this.find<SVGSVGElement>('.cluster'), ids, (id) => {
      this.#do('kill', id);
    });
    this.find('.nodes tbody').replaceChildren(...ids.map((id) => this.#makeRow(id)));
    this.#log(`${nodes.length} empty nodes`);
    void this.#connect(world);
    void this.#draw();
  }

  /** Connects to the nodes, logs the outcome, and then lets the repeated requests start. */
  async #connect(world: World): Promise<void> {
    let [text, kind] = ['the nodes are ready', ''];
    try {
      // Retry once: on a slow machine, the first call times out before the workers have started.
      await world.cache.connect().catch(() => world.cache.connect());
    } catch (error) {
      [text, kind] = [describe(error), 'trouble'];
    }
    if (this.#world === world) {
      this.#log(text, kind);
      this.#isReady = true;
    }
  }

  #makeRow(id: string): HTMLTableRowElement {
    const row = document.createElement('tr');
    const heading = document.createElement('th');
    heading.setAttribute('scope', 'row');
    heading.textContent = id;
    row.append(heading);
    for (let cell = 0; cell < 3; cell++) {
      row.insertCell();
    }
    const buttons = row.insertCell();
    for (const act of ['kill', 'pause', 'cut']) {
      const button = document.createElement('button');
      button.type = 'button';
      button.value = act;
      button.textContent = act;
      button.addEventListener('click', () => {
        this.#do(act, id);
      });
      buttons.append(button);
    }
    return row;
  }

  /** Applies a button's action (kill, pause or cut) to a node, or undoes it. */
  #do(act: string, id: string): void {
    const world = this.#world;
    const node = world?.nodes.find((one) => one.id === id);
    if (world === undefined || node === undefined) {
      return;
    }
    const did = (work: Promise<void> | undefined, what: string): void => {
      this.#log(`${id} ${what}`);
      work?.catch((error: unknown) => {
        this.#log(describe(error), 'trouble');
      });
    };
    const { fate } = node;
    if (act === 'kill' && fate === 'killed') {
      did(world.restart(node), 'is back, empty');
    } else if (act === 'kill') {
      did(world.kill(node), 'is killed, and its entries are gone');
    } else if (act === 'pause' && (fate === 'well' || fate === 'paused')) {
      world.setPaused(node, fate === 'well');
      did(undefined, fate === 'well' ? 'is paused' : 'is resumed');
    } else if (act === 'cut' && fate === 'cut off') {
      did(world.heal(node), 'is connected again, with its old entries');
    } else if (act === 'cut' && fate === 'well') {
      world.cutOff(node);
      did(undefined, 'is cut off');
    }
    void this.#draw();
  }

  #key(): string {
    return this.field('key').value;
  }

  async #write(): Promise<void> {
    const number = this.#written + 1;
    await this.#operate(`write v${number}`, 'write', `v${number}`, async (world, key) => {
      this.#written = number;
      const began = performance.now();
      try {
        await world.cache.set(key, number);
      } catch (error) {
        if (this.#world === world) {
          this.#failedWrites.add(number);
        }
        throw error;
      }
      if (this.#world === world && number > (this.#acknowledged.get(key)?.number ?? 0)) {
        this.#acknowledged.set(key, { number, began });
      }
      return [`${world.quorums.write} of ${world.quorums.copies} have it`];
    });
  }

  async #read(): Promise<void> {
    await this.#operate('read', 'read', '', async (world, key) => {
      const last = this.#acknowledged.get(key);
      const found = await world.cache.get(key);
      if (found === undefined) {
        return ['nothing', whyMissed(await world.replicasOf(key), last?.began)];
      }
      // A miss is allowed, but an old value is not.
      if (found < (last?.number ?? 0)) {
        this.#counts.wrong++;
      }
      return [`v${found}`, this.#failedWrites.has(found) ? FROM_FAILED_WRITE : ''];
    });
  }

  async #operate(
    what: string,
    kind: string,
    label: string,
    work: (world: World, key: string) => Promise<[result: string, reason?: string]>,
  ): Promise<void> {
    const world = this.#world;
    const key = this.#key();
    if (world === undefined) {
      return;
    }
    if (key === '') {
      this.#showOutcome(key, `${kind}: not sent. ${NO_KEY}`, 'trouble');
      return;
    }
    const underWay = { kind, label };
    this.#underWay = underWay;
    const began = performance.now();
    const ending = (sentence = ''): string =>
      `${(performance.now() - began).toFixed(0)} ms${sentence && `. ${sentence}`}`;
    try {
      const [found, reason] = await work(world, key);
      if (this.#world === world) {
        this.#showOutcome(key, `${what}: ${found}, ${ending(reason)}`);
      }
    } catch (error) {
      const replicas = await world.replicasOf(key).catch(() => []);
      if (this.#world !== world) {
        return;
      }
      this.#counts.failed++;
      const text = `${what}: ${failure(error, replicas)}, ${ending(aftermath(error))}`;
      this.#showOutcome(key, text, 'trouble');
    }
    if (this.#underWay === underWay) {
      this.#underWay = { kind: 'quiet', label: '' };
    }
  }

  async #draw(): Promise<void> {
    const world = this.#world;
    if (world === undefined) {
      return;
    }
    const key = this.#key();
    const replicas = key === '' ? [] : await world.cache.replicas(key);
    const looks = await Promise.all(
      world.nodes.map(async (node) => {
        const copy = 1 + replicas.indexOf(node.id);
        return { ...(await this.#look(world, node, key)), copy };
      }),
    );
    if (this.#world !== world || key !== this.#key()) {
      return;
    }
    this.#drawing?.show(looks);
    const rows = this.querySelectorAll<HTMLTableRowElement>('.nodes tbody tr');
    write(this.find('.placed'), key === '' ? NO_KEY : placement(key, replicas));
    const restarted = looks
      .filter(({ fate, held }, at) => {
        return world.nodes[at]!.restartedAt !== undefined && fate !== 'killed' && held === '';
      })
      .map(({ id }) => id);
    write(this.find('.restarted'), emptied(restarted));
    write(this.find('.why-empty'), key === '' ? '' : whyEmpty(restarted, replicas));
    looks.forEach(({ id, fate, state, held, copy }, at) => {
      const [, says, choice, holds, buttons] = rows[at]!.cells;
      rows[at]!.classList.toggle('emptied', restarted.includes(id));
      write(says!, state);
      write(choice!, copy === 0 ? '' : String(copy));
      write(holds!, fate === 'killed' ? 'stopped' : held || 'nothing');
      const [kill, pause, cut] = buttons!.querySelectorAll('button');
      name(kill!, fate === 'killed' ? 'Start' : 'Kill', id);
      name(pause!, fate === 'paused' ? 'Resume' : 'Pause', id);
      name(cut!, fate === 'cut off' ? 'Rejoin' : 'Cut off', id);
      pause!.disabled = fate === 'killed' || fate === 'cut off';
      cut!.disabled = fate === 'killed' || fate === 'paused';
    });
    this.#showGuarantee();
    const { repairs, hints } = world.cache.getStats();
    for (const [part, count] of Object.entries({ repairs, hints, ...this.#counts })) {
      write(this.find(`.${part}`), String(count));
    }
  }

  #showGuarantee(): void {
    const world = this.#world;
    const missing = world?.nodes.filter(({ fate }) => fate !== 'well').length ?? 0;
    const holds = `${this.#refusal} ${world ? guarantee(world.quorums, missing) : ''}`;
    write(this.find('.holds'), holds.replace(/\s+/g, ' ').trim());
  }

  /** Reads a node's stored value over a direct connection, which is never paused or cut. */
  async #look(
    world: World,
    node: WorldNode,
    key: string,
  ): Promise<Pick<NodeLook, 'id' | 'fate' | 'state' | 'held'>> {
    const { id, fate } = node;
    const state = world.cache.nodes.find((one) => one.id === id)?.state ?? 'down';
    const held =
      fate === 'killed' || key === ''
        ? undefined
        : await node.alone.get(key).catch(() => undefined);
    return { id, fate, state, held: held === undefined ? '' : `v${held}` };
  }

  /** Logs how a request ended, and shows it below the buttons while its key is in the field. */
  #showOutcome(key: string, text: string, kind = ''): void {
    if (key !== this.#key()) {
      this.#log(`"${key}", ${text}`, kind);
      return;
    }
    const outcome = this.find('.outcome');
    write(outcome, text);
    outcome.classList.toggle('trouble', kind === 'trouble');
    this.#log(text, kind);
  }

  #log(text: string, kind = ''): void {
    const line = document.createElement('li');
    line.textContent = text;
    line.className = kind;
    const log = this.find('.log');
    log.prepend(line);
    while (log.childElementCount > LOG_LINES) {
      log.lastElementChild!.remove();
    }
  }

  #quorums(): Quorums {
    const value = (field: string): number => Number(this.field(field).value);
    const nodes = value('nodes');
    const copies = Math.min(value('copies'), nodes);
    const quorums = {
      nodes,
      copies,
      read: Math.min(value('read'), copies),
      write: Math.min(value('write'), copies),
    };
    for (const [field, number] of Object.entries(quorums)) {
      sayMeaning(this.field(field), String(number));
    }
    return quorums;
  }
}

function name(button: HTMLButtonElement, text: string, id: string): void {
  write(button, text);
  button.setAttribute('aria-label', `${text} ${id}`);
}

/** Returns example code for a cluster with these settings. */
function codeFor({ nodes, copies, read, write }: Quorums): string {
  const urls = Array.from({ length: nodes }, (_, at) => `  'ws://${nodeName(at)}:5000',\n`);
  const make = callWith('const cache = new DistributedCache', {
    replicationFactor: copies,
    readQuorum: read,
    writeQuorum: write,
  });
  return `import { DistributedCache } from 'tidecache/cluster';

const nodes = [\n${urls.join('')}];
${make.replace('({', "({\n  nodes,\n  token: 'YOUR-TOKEN',")};

await cache.set('tide', 1);
await cache.get('tide');`;
}

customElements.define(ClusterPanel.tag, ClusterPanel);
