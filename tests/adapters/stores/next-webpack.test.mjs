/** The tests of the Next.js app, built by webpack instead of Turbopack. */
process.env.APP_BUNDLER = 'webpack';
await import('./next.test.mjs');
