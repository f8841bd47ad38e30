/** Asks the workers that run the cache: one as in a browser, and one as on a server. */

import type { Explanation, Question } from './explanation';
import type { Reply } from './explain-worker';

/** Starts each worker at its first question. */
export class Explainer {
  readonly #workers = new Map<string, Worker>();

  /** Resolves with the explanation. Rejects if the platform refuses the request or a header. */
  ask(question: Question): Promise<Explanation> {
    const name = question.cache === 'browser' ? 'browser' : 'server';
    // The bundler recognizes this exact pattern, and so finds the worker's file.
    const worker =
      this.#workers.get(name) ??
      new Worker(new URL('./explain-worker.ts', import.meta.url), { type: 'module', name });
    this.#workers.set(name, worker);
    const { port1, port2 } = new MessageChannel();
    worker.postMessage(question, [port2]);
    return new Promise((resolve, reject) => {
      worker.onerror = () => {
        this.#workers.delete(name);
        reject(new Error('The worker with the cache has not started. Reload the page.'));
      };
      port1.onmessage = ({ data }: MessageEvent<Reply>) => {
        port1.close();
        if ('trouble' in data) reject(new Error(`This request cannot be made: ${data.trouble}`));
        else resolve(data.explanation);
      };
    });
  }

  /** Terminates the workers. */
  close(): void {
    for (const worker of this.#workers.values()) worker.terminate();
    this.#workers.clear();
  }
}
