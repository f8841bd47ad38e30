/** The `signal` of a loader's context, which is made only if the loader reads it. */

interface HasSignal {
  readonly signal: AbortSignal;
}

/** A loader's context, before or after its signal was read. */
interface Unread {
  signal: AbortSignal | undefined;
}

/** The traps that give a context its signal when something reads it. */
class SignalTraps implements ProxyHandler<Unread> {
  readonly #owner: HasSignal;

  constructor(owner: HasSignal) {
    this.#owner = owner;
  }

  get(context: Unread, name: string | symbol): unknown {
    return name === 'signal' ? (context.signal ??= this.#owner.signal) : Reflect.get(context, name);
  }

  getOwnPropertyDescriptor(context: Unread, name: string | symbol): PropertyDescriptor | undefined {
    this.get(context, name);
    return Reflect.getOwnPropertyDescriptor(context, name);
  }
}

/**
 * Lets a loader's context take its signal from `owner` at the first use. A signal costs more than
 * the rest of a load, a getter of the object itself a fifth, and a spread omits a class's getter.
 */
export function withSignal<C>(
  owner: HasSignal,
  context: C & Unread,
): Omit<C, 'signal'> & HasSignal {
  return new Proxy(context, new SignalTraps(owner)) as C & HasSignal;
}
