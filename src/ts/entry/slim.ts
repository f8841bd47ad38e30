/** `tidecache` without its WebAssembly module, which `await init(source)` loads. */

import { shareReadingsForTurns } from '../base/clock.js';

shareReadingsForTurns();

export * from '../local/cache/main.js';
