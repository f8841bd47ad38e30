/** `tidecache` without its WebAssembly module, which `await init(source)` loads. */

import '../base/end-of-turn.js';

export * from '../local/cache/main.js';
