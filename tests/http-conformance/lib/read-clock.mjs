/** Imported first by each process of a run: its time is that of clock.mjs. */
import { readFileSync } from 'node:fs';
import { Server, ServerResponse } from 'node:http';

Date.now = () => Number(readFileSync(process.env.SUITE_CLOCK, 'latin1'));

// Node dates responses by a clock of its own, unless they have a date.
const { writeHead } = ServerResponse.prototype;
ServerResponse.prototype.writeHead = function (...all) {
  const hasFields = typeof all.at(-1) === 'object';
  if (this.sendDate && !hasFields && !this.hasHeader('date')) {
    this.setHeader('Date', new Date(Date.now()).toUTCString());
  }
  return writeHead.apply(this, all);
};

// By the real clock a server closes a connection after five idle seconds, just as a client that the
// machine has held up uses it again.
Server.prototype.listen = function (...all) {
  this.keepAliveTimeout = 0;
  return Object.getPrototypeOf(Server.prototype).listen.apply(this, all);
};
