/** Imported first by each process of a run: its time is that of clock.mjs. */
import { readFileSync } from 'node:fs';
import { ServerResponse } from 'node:http';

Date.now = () => Number(readFileSync(process.env.SUITE_CLOCK, 'latin1'));

// Node dates responses by a clock of its own, unless they have a date.
const { writeHead } = ServerResponse.prototype;
ServerResponse.prototype.writeHead = function (...all) {
  const hasFields = typeof all.at(-1) === 'object';
  if (this.sendDate && !hasFields && !this.hasHeader('date')) {
    this.setHeader('Date', new Date(Date.now()).toUTCString());
  }
  // A kept connection would be closed by the real clock, perhaps just as its client uses it again.
  this.shouldKeepAlive = false;
  return writeHead.apply(this, all);
};
