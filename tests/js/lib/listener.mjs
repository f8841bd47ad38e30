/** `cache.listen` in Node, which has no service workers. */

/** Returns a function that sends a `fetch` event; its result is `undefined` without an answer. */
export function listenerOf(cache, options) {
  const listeners = {};
  globalThis.addEventListener = (type, listener) => (listeners[type] = listener);
  globalThis.clients = {};
  try {
    cache.listen(options);
  } finally {
    delete globalThis.addEventListener;
    delete globalThis.clients;
  }
  return (request) => {
    let answer;
    listeners.fetch({ request, respondWith: (given) => (answer = given), waitUntil() {} });
    return answer;
  };
}
