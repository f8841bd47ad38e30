/** Preloaded into each process of a run, so that it uses the fake clock of clock.mjs. */
import { readFileSync } from 'node:fs';
import { ServerResponse } from 'node:http';

Date.now = () => Number(readFileSync(process.env.SUITE_CLOCK, 'latin1'));

// Set `Date` explicitly, because Node would otherwise fill it in from the real clock.
const { writeHead } = ServerResponse.prototype;
ServerResponse.prototype.writeHead = function (...all) {
  const hasFields = typeof all.at(-1) === 'object';
  if (this.sendDate && !hasFields && !this.hasHeader('date')) {
    this.setHeader('Date', new Date(Date.now()).toUTCString());
  }
  // Disable keep-alive: its real-time timeout could close a connection just as a client reuses it.
  this.shouldKeepAlive = false;
  return writeHead.apply(this, all);
};
