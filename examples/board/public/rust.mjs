/** Starts the page of src/page.rs. */
import start from './rust/pkg/board.js';

await start();
