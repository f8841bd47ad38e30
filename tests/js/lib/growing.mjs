/** Lets a test grow the memory of WebAssembly instances. */

/**
 * Makes every new instance call `before(memory)` before each call of an export, until the returned
 * function is called. Growing by zero pages also detaches views.
 */
export function watchInstances(before) {
  const { Instance } = WebAssembly;
  WebAssembly.Instance = class extends Instance {
    constructor(module, imports) {
      super(module, imports);
      const { memory } = super.exports;
      const exports = { ...super.exports };
      for (const [name, call] of Object.entries(super.exports)) {
        if (typeof call === 'function') {
          exports[name] = (...args) => {
            before(memory);
            return call(...args);
          };
        }
      }
      Object.defineProperty(this, 'exports', { value: exports });
    }
  };
  return () => {
    WebAssembly.Instance = Instance;
  };
}
