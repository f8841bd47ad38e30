/** The entry `tidecache/metrics`. It needs no WebAssembly module. */

export { instrument, metricsText, publish } from '../extend/metrics.js';
export type { Channels, Measured, OpenTelemetry } from '../extend/metrics.js';
