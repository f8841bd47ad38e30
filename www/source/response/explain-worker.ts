/**
 * Runs the cache of "Explain a response". The cache has other rules where it can see cookies, and
 * a browser hides `Cookie` and `Set-Cookie` from it. So in the worker with the name `server`,
 * requests and responses keep all their headers, as they do on a server.
 */

import { describe } from '../shell/trouble';
import { explain } from './explain';
import type { Explanation, Question } from './explanation';

/** What the worker posts to the port that came with a question. */
export type Reply = { readonly explanation: Explanation } | { readonly trouble: string };

/** Returns a constructor like `Class` whose objects hide no header. */
function withAllHeaders<C extends typeof Request | typeof Response>(Class: C): C {
  return new Proxy(Class, {
    construct(target, [first, init]: [unknown, { headers?: HeadersInit } | undefined]) {
      const given = init?.headers ?? (first instanceof Request ? first.headers : {});
      const made = Reflect.construct(target, [first, init]) as object;
      return Object.defineProperty(made, 'headers', { value: new Headers(given) });
    },
  });
}

// Requests that are days apart on the cache's clock follow each other at once. One would find the
// lock of the last still held, and leave its revalidation to the tab that seems to hold it.
Object.defineProperty(navigator, 'locks', { value: undefined });

if (self.name === 'server') {
  globalThis.Request = withAllHeaders(Request);
  globalThis.Response = withAllHeaders(Response);
}

addEventListener('message', ({ data, ports }: MessageEvent<Question>) => {
  const reply = (message: Reply): void => {
    ports[0]!.postMessage(message);
  };
  explain(data).then(
    (explanation) => {
      reply({ explanation });
    },
    (error: unknown) => {
      reply({ trouble: describe(error) });
    },
  );
});
