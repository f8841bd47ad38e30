/** Replays the recorded commands of old clients against current nodes, and compares the replies. */
import assert from 'node:assert/strict';

import { version } from '../../../lib/cluster/resp.mjs';
import { until } from '../../../lib/wait.mjs';
import { named, nameIn, split, toLine } from './tape.mjs';

/** Replies to which later versions may append items, which clients ignore. */
const GROWING = /^([*%])(\d+)\r\n(?=\+hello\r\n|\$6\r\n(?:server|engine)\r\n)/;

/**
 * A corrected bug: after 0.1.0 rejected a client's `SELECT` of another database, the client stayed
 * in this one, and its `FLUSHDB` emptied it. Now such a client is rejected until it sends `BACK`.
 */
const REFUSED = '-ERR DB index is out of range';
const BACK = '*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n';

/** Another corrected bug: `DBSIZE` of 0.1.0 counted an entry that `FLUSHDB` had removed. */
const corrected = (call, recorded) =>
  call === 'DBSIZE' && recorded === ':3\r\n' ? ':2\r\n' : recorded;

/** The TTL of the entries whose remaining time is recorded. */
const TTL_MS = 60_000;

/**
 * Extends a requested lease from one second to five, so that it cannot end before the next command.
 * Clients of 0.1.0 request five seconds too.
 */
const withLongLease = (text) =>
  text.replace(
    /^(\*4\r\n\$8\r\nTC\.(?:LEASE|CLAIM)\r\n[^]*\r\n)1000\r\n$/,
    (_, start) => `${start}5000\r\n`,
  );

/** Replays one recorded conversation of an old client against a current node. */
export class Play {
  #names = new Map();
  #now = Date.now();

  constructor({ calls }, release = '0.1.0') {
    this.calls = calls;
    this.release = release;
  }

  /** Sends the client's commands through `talker`, and those of a second client through `other`. */
  async through(talker, other) {
    for (const { call, messages } of this.calls) {
      let said;
      for (const { kind, text } of messages) {
        if (kind === '~') await other.ask(this.#fill(text));
        else if (kind === '>') said = this.#fill(withLongLease(text));
        else if (kind === '<') this.#check(call, said, text, await talker.ask(said));
        else await this.#checkPush(call, text, talker);
        if (text.startsWith(REFUSED)) await talker.ask(BACK);
      }
    }
  }

  /** Sends the commands over HTTP. `post` resolves with the replies to a body of commands. */
  async byBodies(post) {
    for (const { call, messages } of this.calls) {
      const said = messages.filter(({ kind }) => kind === '>').map(({ text }) => text);
      const heard = messages.filter(({ kind }) => kind === '<').map(({ text }) => text);
      const starts = said.flatMap((text, at) => (text.includes('TC.HELLO') ? [at] : []));
      for (const [number, start] of starts.entries()) {
        const body = said.slice(start, starts[number + 1]).map((text) => this.#fill(text));
        const answers = split(await post(body.join('')));
        body.forEach((one, at) => this.#check(call, one, heard[start + at], answers[at] ?? ''));
      }
    }
  }

  #check(call, said, recorded, heard) {
    const answer = this.#name(this.#withFullTtl(call, recorded, heard));
    if (isKept(corrected(call, recorded), answer)) return;
    assert.fail(
      `programs with tidecache ${this.release} break at: ${call}\n` +
        `they say           ${toLine(this.#name(said))}\n` +
        `this node answers  ${toLine(answer)}\n` +
        `and they know only ${toLine(recorded)}`,
    );
  }

  /** Restores a remaining TTL that has fallen by no more than this conversation has lasted. */
  #withFullTtl(call, recorded, heard) {
    if (call !== 'TTL' && !recorded.includes('‹left›')) return heard;
    const unitMs = call === 'TTL' ? 1000 : 1;
    const full = TTL_MS / unitMs;
    // A server's clock may be rounded the other way.
    const least = Math.round((TTL_MS - (Date.now() - this.#now) - 2) / unitMs);
    return heard.replace(/(?<=:)\d+(?=\r\n$)/, (left) =>
      Number(left) >= least && Number(left) < full ? full : left,
    );
  }

  /** Waits for a push. Pushes may arrive in any order, but their sequence numbers have no gaps. */
  async #checkPush(call, recorded, talker) {
    const heard = () => talker.pushes.map((push) => this.#name(push));
    const isThere = () => heard().some((push) => withoutNumber(push) === withoutNumber(recorded));
    // Ignore a timeout, because the assertion below has a better message.
    await until('the push arrives', isThere).catch(() => undefined);
    assert.ok(
      isThere(),
      `near caches of tidecache ${this.release} keep what is outdated after: ${call}\n` +
        `they wait for ${toLine(recorded)}\n` +
        `and hear only ${heard().map(toLine).join('\n') || 'nothing'}`,
    );
    heard().forEach((push, at) => assert.match(push, new RegExp(`:${at + 1}\r\n$`), call));
  }

  #name(bytes) {
    return named(bytes, nameIn(this.#names, bytes));
  }

  #fill(text) {
    return text.replace(/‹([^›]+)›/g, (_, name) => {
      const bytes = this.#bytesOf(...name.split(' '));
      this.#names.set(bytes, name);
      return bytes;
    });
  }

  #bytesOf(kind, number, ahead = 0) {
    switch (kind) {
      case 'version':
        return latin1(version(this.#now + Number(ahead), Number(number), 7n));
      case 'ticket':
        return `a ticket, no. ${number.padStart(2)}`;
      case 'holder':
        return `$20\r\n1234567890123456789${number}\r\n`;
      default:
        return `${Date.now() + Number(number)}`;
    }
  }
}

const withoutNumber = (push) => push.replace(/\d+\r\n$/, '');

const latin1 = (bytes) => Buffer.from(bytes).toString('latin1');

/** Whether a client that expects the recorded reply would understand this one. */
function isKept(recorded, answer) {
  const [was, is] = [GROWING.exec(recorded), GROWING.exec(answer)];
  if (was !== null && is !== null) {
    const rest = answer.slice(is[0].length);
    const hasAll = is[1] === was[1] && Number(is[2]) >= Number(was[2]);
    return hasAll && rest.startsWith(recorded.slice(was[0].length));
  }
  // An unknown command may be supported now. Error texts may change, so only their code is
  // compared.
  if (/^-(?:ERR|UNSUPPORTED|NOPROTO) /.test(recorded)) return answer !== '';
  const error = /^-(?!EPOCH|CLOCK)\w+ /.exec(recorded);
  return error === null ? answer === recorded : answer.startsWith(error[0]);
}
