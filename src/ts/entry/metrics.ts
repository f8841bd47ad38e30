/** The entry `tidecache/metrics`. It needs no WebAssembly module. */

export { instrument, metricsText, publish } from '../local/extend/metrics.js';
export type { Channels, Measured, OpenTelemetry } from '../local/extend/metrics.js';
