/** One program with one cache in a page, which calls `measureCell`. */
import { clocks } from './clocks.mjs';
import { runLoads } from './loading-load.mjs';
import { runProgram } from './programs-load.mjs';

globalThis.measureCell = (cell) => ('call' in cell ? runLoads : runProgram)(cell, clocks);
