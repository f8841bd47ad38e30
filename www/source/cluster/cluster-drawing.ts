/** Draws the cluster: the client in the middle, the nodes around it, and their messages. */

import { calm } from '../shell/frames';
import { shape } from '../shell/svg';
import type { Direction } from './relay';

/** The data needed to draw a node. */
export interface NodeLook {
  readonly id: string;
  readonly fate: string;
  readonly state: string;
  readonly held: string;
  /** The node's position among the key's replicas, counted from 1, or 0 if it is not a replica. */
  readonly copy: number;
}

interface Message {
  readonly id: string;
  readonly direction: Direction;
  readonly began: number;
  readonly dot: SVGGElement;
}

const SIZE = 420;
const MIDDLE = SIZE / 2;
/** How much of the drawing is cropped at the top and at the bottom. */
const CROP = 22;
const RADIUS = 150;
const TRAVEL_MS = 450;
const MESSAGES_MAX = 60;

/** The SVG drawing of the cluster. */
export class ClusterDrawing {
  readonly #links = new Map<string, SVGPathElement>();
  readonly #nodes = new Map<string, SVGGElement>();
  readonly #places = new Map<string, readonly [number, number]>();
  readonly #svg: SVGSVGElement;
  readonly #layer = shape('g', { class: 'messages' });
  #messages: Message[] = [];

  /** Calls `pressed` when a node is clicked. The table has buttons for the same action. */
  constructor(svg: SVGSVGElement, ids: readonly string[], pressed: (id: string) => void) {
    this.#svg = svg;
    svg.setAttribute('viewBox', `0 ${CROP} ${SIZE} ${SIZE - 2 * CROP}`);
    const links = shape('g', {});
    const nodes = shape('g', {});
    ids.forEach((id, at) => {
      const angle = (2 * Math.PI * at) / ids.length - Math.PI / 2;
      const place = [MIDDLE + RADIUS * Math.cos(angle), MIDDLE + RADIUS * Math.sin(angle)] as const;
      this.#places.set(id, place);
      const [x, y] = place;
      const link = shape('path', { d: `M${MIDDLE} ${MIDDLE}L${x} ${y}`, class: 'link' });
      const node = shape('g', { class: 'node', transform: `translate(${x} ${y})` });
      node.append(
        shape('circle', { r: 34 }),
        makeBadge(),
        shape('text', { y: -4, class: 'id' }, id),
        shape('text', { y: 16, class: 'held' }, ''),
      );
      node.addEventListener('click', () => {
        pressed(id);
      });
      this.#links.set(id, link);
      this.#nodes.set(id, node);
      links.append(link);
      nodes.append(node);
    });
    const ring = shape('circle', { cx: MIDDLE, cy: MIDDLE, r: RADIUS, class: 'ring' });
    const client = shape('g', { class: 'client', transform: `translate(${MIDDLE} ${MIDDLE})` });
    client.append(shape('rect', { x: -36, y: -18, width: 72, height: 36, rx: 6 }));
    client.append(shape('text', { y: 5 }, 'client'));
    svg.replaceChildren(ring, links, this.#layer, client, nodes);
  }

  /** Updates the drawing with the current state of the nodes. */
  show(looks: readonly NodeLook[]): void {
    for (const { id, fate, state, held, copy } of looks) {
      const node = this.#nodes.get(id)!;
      const kind = `${fate.replace(' ', '-')} ${copy === 0 ? '' : 'replica'}`;
      node.setAttribute('class', `node ${state} ${kind}`);
      this.#links.get(id)!.setAttribute('class', `link ${kind}`);
      const badge = node.querySelector('.badge text')!;
      if (badge.textContent !== String(copy)) {
        badge.textContent = String(copy);
      }
      const text = node.querySelector('.held')!;
      if (text.textContent !== held) {
        text.textContent = held;
      }
    }
    const words = looks.map(({ id, fate, held, copy }) => {
      const choice = copy === 0 ? '' : `, choice ${copy} for the key`;
      return `${id} ${fate}${choice}, holds ${held || 'nothing'}`;
    });
    this.#svg.setAttribute('aria-label', `Nodes: ${words.join('; ')}`);
  }

  /**
   * Starts animating a message. `label` is the value that the current operation reads or writes.
   */
  send(id: string, direction: Direction, kind: string, label: string): void {
    // A late message of the previous cluster may belong to a node that no longer exists.
    const isKnown = this.#places.has(id);
    if (!isKnown || calm.matches || this.#messages.length >= MESSAGES_MAX) {
      return;
    }
    const dot = shape('g', { class: `message ${kind}` });
    dot.append(shape('circle', { r: kind === 'quiet' ? 3 : 6 }));
    if (label !== '') {
      dot.append(shape('text', { y: -10 }, label));
    }
    this.#layer.append(dot);
    this.#messages.push({ id, direction, began: performance.now(), dot });
  }

  /** Moves the messages in flight, and removes those that have arrived. */
  advance(now: number): void {
    this.#messages = this.#messages.filter(({ id, direction, began, dot }) => {
      const part = Math.max(0, (now - began) / TRAVEL_MS);
      if (part >= 1) {
        dot.remove();
        return false;
      }
      const way = direction === 'to' ? part : 1 - part;
      const [x, y] = this.#places.get(id)!;
      const at = [MIDDLE + (x - MIDDLE) * way, MIDDLE + (y - MIDDLE) * way];
      dot.setAttribute('transform', `translate(${at.join(' ')})`);
      return true;
    });
  }
}

/** Creates the badge that shows a node's position among the key's replicas. */
function makeBadge(): SVGGElement {
  const badge = shape('g', { class: 'badge', transform: 'translate(26 -26)' });
  badge.append(shape('circle', { r: 11 }), shape('text', { y: 4.5 }));
  return badge;
}
