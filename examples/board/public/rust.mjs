/** Starts the Rust page, which is compiled from src/page.rs. */
import start from './rust/pkg/board.js';

await start();
