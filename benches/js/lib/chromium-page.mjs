/** The page script of the Chromium benchmarks. It exposes `measureCell` and `openLoads`. */
import { openLoads } from '../loading/load.mjs';
import { runProgram } from '../sync/load.mjs';
import { clocks } from './clocks.mjs';

globalThis.measureCell = (cell) => runProgram(cell, clocks);
globalThis.openLoads = (cell) => openLoads(cell, clocks);
