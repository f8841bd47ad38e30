/** The examples run concurrently with the tests, so both reserve ports with the same function. */
export { reservePorts } from '../../examples/three-nodes/ports.mjs';
