/**
 * The memory that this process uses. Import this before the package: Node's figures leave out
 * WebAssembly memory, so this file watches for new instances.
 */

const memories = [];

WebAssembly.Instance = new Proxy(WebAssembly.Instance, {
  construct(Instance, words) {
    const instance = new Instance(...words);
    for (const value of Object.values(instance.exports)) {
      if (value instanceof WebAssembly.Memory) memories.push(new WeakRef(value));
    }
    return instance;
  },
});

/** Returns the bytes of the heap, of array buffers and of WebAssembly. Collect garbage first. */
export function bytesInUse() {
  const { heapUsed, external } = process.memoryUsage();
  const sizes = memories.map((memory) => memory.deref()?.buffer.byteLength ?? 0);
  return sizes.reduce((sum, size) => sum + size, heapUsed + external);
}
