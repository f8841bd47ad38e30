/** `await using` in engines without `Symbol.asyncDispose`, such as Safari's. */

/**
 * Adds the method `[Symbol.asyncDispose]` of a class under the key that bundlers use in such an
 * engine. Constructors call this, because a static block would keep an unused class in a bundle.
 */
export function supportUsing(instance: AsyncDisposable): void {
  const key = (Symbol.asyncDispose as symbol | undefined) ?? Symbol.for('Symbol.asyncDispose');
  (Object.getPrototypeOf(instance) as Record<symbol, unknown>)[key] ??= dispose;
}

/** Without the symbol, the method has got the name `undefined`. */
function dispose(this: { undefined(): Promise<void> }): Promise<void> {
  return this.undefined();
}
