/** examples/proxy with its defaults, which do not share cookies or users' pages between clients. */
import { start as startProxy } from './proxy.mjs';

export { edition } from './proxy.mjs';

export const start = (origin) => startProxy(origin, []);
