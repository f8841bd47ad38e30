/**
 * The entry `tidecache`. It contains its WebAssembly module, which is compiled at the first use.
 */

import { text } from '../../../target/wasm/core/inline.js';
import { readModuleText } from '../wasm/module-text.js';
import { shareReadingsForTurns } from '../base/clock.js';
import { core } from '../wasm/core.js';

core.moduleSource = () => readModuleText(text);
shareReadingsForTurns();

export * from '../local/cache/main.js';
