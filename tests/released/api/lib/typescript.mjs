/**
 * Loads TypeScript with `require`, since `import` reads its 9 MB three times to find its exports.
 */
import { createRequire } from 'node:module';

export const ts = createRequire(import.meta.url)('typescript');
