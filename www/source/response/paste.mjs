/**
 * Reads the request and the response that a visitor pastes: plain heads, the output of `curl -i`
 * and `curl -v`, and what the network panels of browsers copy. A paste may have both, or several
 * of each, as after redirects. Then the last one counts.
 */
import { singleSpaced } from './blank-lines.mjs';
import { partsOf } from './curl.mjs';
import { linesOfCommand } from './curl-command.mjs';
import { Heads } from './heads.mjs';
import { linesOfJson } from './panel-json.mjs';

/** @typedef {import('./heads.mjs').Field} Field */
/** @typedef {{ method: string, path: string, headers: Field[] }} PastedRequest */
/** @typedef {{ status: number, headers: Field[] }} PastedResponse */
/**
 * @typedef {object} Pasted
 * @property {PastedRequest} request
 * @property {PastedResponse} response
 * @property {string[]} notes what was assumed or left out, in sentences
 * @property {string[]} warnings what may make the verdict one about something else, in sentences
 */

/** Thrown for a paste that cannot be read. */
export class UnreadablePaste extends Error {
  /**
   * @param {'request' | 'response'} field
   * @param {unknown} cause
   */
  constructor(field, cause) {
    super(`The ${field} is not read: ${/** @type {Error} */ (cause).message}`, { cause });
    this.field = field;
  }
}

/**
 * Reads the texts of both fields. If one is empty, its part may come from the other.
 * @param {string} requestText
 * @param {string} responseText
 * @returns {Pasted}
 */
export function readPastes(requestText, responseText) {
  const first = read('request', requestText);
  const second = read('response', responseText);
  const asked = first.hasRequest ? first : second;
  const answered = responseText.trim() === '' ? first : second;
  if (first.hasResponse && !first.hasRequest) {
    throw unreadable('request', 'this is a response; paste it into the field Response');
  }
  if (!answered.hasResponse) {
    throw unreadable('response', 'it has no status and no headers; paste them, as from curl -i');
  }
  // The summary of a browser's panel has the method and the status, and may be in either field.
  const method = asked.request.method ?? second.request.method;
  const status = answered.response.status ?? first.response.status;
  if (status !== undefined && (status < 200 || status > 599)) {
    const cause = `${status} is no final status; paste the response from 200 to 599`;
    throw unreadable('response', cause);
  }
  const path = asked.request.path ?? second.request.path ?? '/';
  const request = { method: method ?? 'GET', path, headers: asked.request.headers };
  const response = { status: status ?? 200, headers: answered.response.headers };
  const isBorrowed = asked === second && second.hasRequest;
  const notes = applying([
    [isBorrowed, `The request is the one in your paste: ${inShort(request)}.`],
    [answered === first, 'The response is the one in the field Request.'],
    [method === undefined, 'The request has no method, so GET is assumed.'],
    [status === undefined, 'The response has no status line, so 200 is assumed.'],
    [answered.responses > 1, `The last of ${answered.responses} responses counts: ${status}.`],
    [asked.hasGap || answered.hasGap, 'The lines after an empty line are read as headers.'],
    [answered.hasBody, 'The text after the empty line is the body, and is not read.'],
  ]);
  const warnings = applying([
    [
      differs(second.request, request),
      `The response comes with another request: ${inShort(second.request)}. ` +
        'Empty the field Request to use that one.',
    ],
    [
      differs(first.response, response),
      'The request comes with another response. Empty the field Response to use that one.',
    ],
    [
      answered.doubtful !== '',
      `"${answered.doubtful.slice(0, 80)}" is taken as a part of the body. ` +
        'If it is a header, remove the empty line above it.',
    ],
  ]);
  return { request, response, notes, warnings };
}

/**
 * Whether the text of a field also has what belongs into the other field.
 * @param {'request' | 'response'} field
 * @param {string} text
 */
export function hasBoth(field, text) {
  try {
    const { hasRequest, hasResponse } = read(field, text);
    return hasRequest && hasResponse;
  } catch {
    // `readPastes` reports the error.
    return false;
  }
}

/**
 * @param {'request' | 'response'} field
 * @param {string} text
 */
function read(field, text) {
  try {
    if (/^\s*(\{\s*"|\[\s*\{)/.test(text)) return new Heads(field, linesOfJson(text));
    const { command, lines } = partsOf(text);
    const heads = new Heads(field, singleSpaced(lines));
    if (command === '' || heads.hasRequest) return heads;
    if (field === 'response' && !heads.hasResponse) {
      throw new Error('this is a command of curl; run it with -v, and paste what it prints');
    }
    heads.request = new Heads('request', linesOfCommand(command)).request;
    if (heads.isRedirected && heads.request.method !== 'GET') {
      throw new Error('a redirect may have changed the method; run curl with -v, which shows it');
    }
    return heads;
  } catch (error) {
    throw new UnreadablePaste(field, error);
  }
}

/**
 * @param {'request' | 'response'} field
 * @param {string} cause
 */
const unreadable = (field, cause) => new UnreadablePaste(field, new Error(cause));

/** @param {[applies: boolean, sentence: string][]} sentences */
const applying = (sentences) => sentences.filter(([applies]) => applies).map(([, text]) => text);

/**
 * Whether a head that is not used has a method, a status or a header that the used one lacks.
 * @param {{ method?: string, status?: number, headers: Field[] }} unused
 * @param {{ method?: string, status?: number, headers: Field[] }} used
 */
function differs(unused, used) {
  const { method = used.method, status = used.status, headers } = unused;
  const lines = new Set(used.headers.map(String));
  const hasMore = headers.some((field) => !lines.has(String(field)));
  return method !== used.method || status !== used.status || hasMore;
}

/**
 * Describes a request by its first line and the names of its credentials.
 * @param {{ method?: string, path?: string, headers: Field[] }} request
 */
function inShort({ method = 'GET', path = '/', headers }) {
  const credentials = ['Authorization', 'Cookie'].filter((one) =>
    headers.some(([name]) => name === one.toLowerCase()),
  );
  const line = `${method} ${path.slice(0, 60)}`;
  return credentials.length === 0 ? line : `${line} with ${credentials.join(' and ')}`;
}
