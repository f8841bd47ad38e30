/** The entry `tidecache/cluster`. The build chooses the source of its WebAssembly modules. */

// These imports come first, so that the texts of the modules do not separate similar code: gzip
// finds repetitions only within 32 kB.
import '../cluster/client/quorum/client-source.js';
import '../cluster/node/node-source.js';

export * from '../cluster/main.js';
