/** The base class of all panels: a custom element that stops its work when it is removed. */

/** A panel. `start` is called after the markup is rendered. Removal aborts its `signal`. */
export abstract class Panel extends HTMLElement {
  #life: AbortController | undefined;

  /** The panel's HTML. It must never contain untrusted input. */
  protected abstract readonly markup: string;

  /** Starts the panel's work. */
  protected abstract start(signal: AbortSignal): void;

  /** Called by the browser when the panel is added to the page. */
  connectedCallback(): void {
    this.#life = new AbortController();
    this.innerHTML = this.markup;
    this.start(this.#life.signal);
  }

  /** Called by the browser when the panel is removed from the page. */
  disconnectedCallback(): void {
    this.#life?.abort();
  }

  /** Returns the first element in the panel that matches `selector`. Throws if there is none. */
  find<E extends Element = HTMLElement>(selector: string): E {
    const found = this.querySelector<E>(selector);
    if (found === null) {
      throw new Error(`no ${selector} in ${this.localName}`);
    }
    return found;
  }

  /** Returns the form field with this name. */
  field(name: string): HTMLInputElement {
    return this.find<HTMLInputElement>(`[name="${name}"]`);
  }

  /** Adds an event listener to the element that matches `selector`, until the panel is removed. */
  protected listen(selector: string, type: string, listener: (event: Event) => void): void {
    this.find(selector).addEventListener(type, listener, { signal: this.#life!.signal });
  }
}
