/** Wraps methods of the application's client, which may have spies or be behind a Proxy. */

import { hasMethods } from '../../links/addresses.js';

type Method = (...args: unknown[]) => unknown;

/** Runs in place of a method. `call` calls the method with the same `this` and arguments. */
type Around = (call: () => unknown, self: unknown, args: readonly unknown[]) => unknown;

/** Returns the client to which a Proxy binds its methods, or else `given` itself. */
export function behindProxy(given: object): object {
  // `off` returns its emitter, and changes nothing for an unknown listener.
  const emitter = given as { off?(event: string, listener: () => void): object | undefined };
  const result = emitter.off?.('end', () => undefined);
  // A Proxy for tracing may return a Promise instead.
  return hasMethods(result, 'on', 'connect') ? result! : given;
}

/** Wraps a method of one client. Returns false if there is none, or if it cannot be replaced. */
export function wrapMethod(client: object, name: string, around: Around): boolean {
  const shown: unknown = Reflect.get(client, name);
  if (typeof shown !== 'function') {
    return false;
  }
  // A Proxy that creates its client lazily forwards reads, and maybe writes and the prototype.
  const hasClass = 'on' in (Reflect.getPrototypeOf(client) ?? {});
  if (hasClass && !defineWrapper(client, name, around)) {
    return false;
  }
  if (hasClass && Reflect.get(client, name) !== shown) {
    return true;
  }
  const value = wrapperOf(() => shown as Method, around);
  return Reflect.set(client, name, value) && Reflect.get(client, name) === value;
}

/** Hides a method of the client or of its class. Returns false if neither has it. */
function defineWrapper(client: object, name: string, around: Around): boolean {
  const own = Object.getOwnPropertyDescriptor(client, name);
  const inherited = (): unknown => Reflect.get(Reflect.getPrototypeOf(client) ?? {}, name);
  const first: unknown = own ? own.value : inherited();
  if (typeof first !== 'function') {
    return false;
  }
  // Tracing and tests may replace a method of the class later.
  const current = (): Method => ((own ? undefined : inherited()) ?? first) as Method;
  const value = wrapperOf(current, around);
  const enumerable = own?.enumerable ?? false;
  const descriptor = { value, enumerable, writable: true, configurable: true };
  return Reflect.defineProperty(client, name, descriptor);
}

/** Returns a function with the properties of the method, by which test runners know their spies. */
function wrapperOf(current: () => Method, around: Around): unknown {
  return new Proxy(() => undefined, {
    apply: (_, self: unknown, args: unknown[]) =>
      around(() => Reflect.apply(current(), self, args), self, args),
    get: (_, property): unknown => Reflect.get(current(), property),
    has: (_, property) => Reflect.has(current(), property),
    set: (_, property, value) => Reflect.set(current(), property, value),
  });
}
