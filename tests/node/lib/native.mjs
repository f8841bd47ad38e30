/** The path that the frozen programs in tests/released/0.1.0/wire import. Tests use tests/lib. */
export { Native } from '../../lib/servers/native.mjs';
