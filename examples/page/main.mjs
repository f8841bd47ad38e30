/** Starts the page that `cargo xtask demo --page` has compiled. */
import('./pkg/page.js').then(
  ({ default: start }) => start(),
  () => document.body.append('Not built yet: run `cargo xtask demo --page`.'),
);
