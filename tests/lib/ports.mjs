/** The examples run beside the tests, so both reserve their ports in one way. */
export { reservePorts } from '../../examples/three-nodes/ports.mjs';
