/** Finds the head of a request and of a response among the lines of a paste. */
import { continuesHead, headerLikeStart } from './blank-lines.mjs';

/** @typedef {[name: string, value: string]} Field The name is in lower case. */

const NAME = "[\\w!#$%&'*+.^`|~-]+";
/** The labels of the summary that browsers show above the headers. */
const LABEL =
  'Request (?:URL|Method|Priority)|Status Code|Remote Address|Referrer Policy|DNS Resolution';
const FIELD = new RegExp(`^(${LABEL}|:?${NAME})(?: *:|\\t)\\s*(.*)$`, 'is');
const NAME_ALONE = new RegExp(`^(${LABEL}|:?[a-z][\\w.-]*):?$`, 'i');
/** The headers that decide about caching. A line with such a name is not taken for a value. */
const DECISIVE = /^(cache-control|age|date|expires|etag|last-modified|vary|set-cookie)(:|$)/i;
/** The headers whose values are names of headers. */
const LISTS_NAMES = /^(vary|connection|trailer|access-control-.*)$/i;
const TITLE =
  /^(?:(request|response)(?: ?headers)?|general|summary)(?: ?\(.*\))?:?(?: ?view source)?$/i;
/** The titles of those sections of a panel that have no headers of the final response. */
const OTHER_TITLE = new RegExp(
  '^(Redirect Response|Early Hints Headers|Query String( Parameters)?|Request (Data|Payload)|' +
    'Form Data)( ?\\(.*\\))?( ?view .*)?$',
  'i',
);
/** The lines of Safari's summary that look like headers. */
const OF_SUMMARY = /^(url|status|source|address|initiator)$/;
/** Browsers sort the headers, so the list of a request begins with one of these. */
const FIRST_OF_REQUEST = /^(:authority|accept)$/;
/** Buttons and notices of a panel, and the lines of Firefox's summary, which lack a separator. */
const CLUTTER = new RegExp(
  '^(raw|view (source|parsed)|Provisional headers are shown.*|Learn more|' +
    'No request, served from the \\w+ cache\\.?|No (request|response) headers|' +
    'Version:? ?HTTP/.*|Transferred.*|' +
    '(Referrer Policy|Request Priority|DNS Resolution)[a-z].*)$',
  'i',
);
const STATUS_LINE = /^HTTP\/[\d.]+\s+(\d{3})\b/i;
const REQUEST_LINE = /^([A-Z]+|get|head|post|put|patch|delete) +(\S+)(?: +HTTP\/[\d.]+)?$/;

/** The last request and the last response among the lines of a paste. */
export class Heads {
  /** @type {{ method?: string, path?: string, headers: Field[] }} */
  request = { headers: [] };
  /** @type {{ status?: number, headers: Field[] }} */
  response = { headers: [] };
  /** The number of status lines. */
  responses = 0;
  /** Whether a redirect came before the last response. */
  isRedirected = false;
  hasBody = false;
  /** A line at the top of the body that could also be a header that decides about caching. */
  doubtful = '';
  /** Whether headers were read after an empty line. */
  hasGap = false;
  /** To which of the two the next header belongs. */
  #side;
  /** Whether the lines come from a browser's panel, which has empty lines, but no body. */
  #isPanel = false;
  /** Whether it is known where the request's headers begin. */
  #isDivided = false;
  #isInSummary = false;
  /** The number of lines that are known to belong to a head. */
  #headEnd = 0;
  #lines;
  #at = 0;

  /**
   * @param {'request' | 'response'} side what the lines are, unless they say otherwise
   * @param {readonly string[]} lines
   */
  constructor(side, lines) {
    this.#side = side;
    this.#lines = lines;
    while (this.#at < lines.length) {
      const line = this.#next();
      if (line === '' && !this.#isPanel) {
        this.#readEmptyLine();
      } else if (OTHER_TITLE.test(line)) {
        this.#skipSection(line);
      } else if (line !== '' && !CLUTTER.test(line) && !this.#readStart(line)) {
        this.#add(...this.#readField(line));
      }
    }
  }

  get hasRequest() {
    const { method, path, headers } = this.request;
    return method !== undefined || path !== undefined || headers.length > 0;
  }

  get hasResponse() {
    return this.response.status !== undefined || this.response.headers.length > 0;
  }

  #next() {
    return (this.#lines[this.#at++] ?? '').trim();
  }

  #peek() {
    return this.#lines[this.#at]?.trim();
  }

  /**
   * Continues at the next title of a request or a response.
   * @param {string} title
   */
  #skipSection(title) {
    // The request above a redirect is not the last one.
    if (/^redirect/i.test(title)) this.request = { headers: [] };
    while (this.#at < this.#lines.length && !TITLE.test(this.#peek() ?? '')) this.#at += 1;
  }

  #readEmptyLine() {
    if (this.#at <= this.#headEnd) return;
    const rest = this.#lines.slice(this.#at).map((line) => line.trim());
    if (continuesHead(rest, this[this.#side].headers)) {
      this.hasGap = true;
      this.#headEnd = this.#at + headerLikeStart(rest).length;
    } else {
      this.#skipBody(rest);
    }
  }

  /**
   * Continues at the next response if one can follow this head, or else at the end.
   * @param {readonly string[]} rest
   */
  #skipBody(rest) {
    const { status = 200, headers } = this.response;
    const first = rest.find((line) => line !== '') ?? '';
    // A proxy's answer to CONNECT is a 200 that describes no body.
    const hasContent = headers.some(
      ([name, value]) => /^(content-|transfer-encoding)/.test(name) && value !== '0',
    );
    const isFinal = (status >= 200 && status < 300) || (status > 401 && status !== 407);
    const mayGoOn = this.#side === 'request' || !isFinal;
    const isTitle = [TITLE, CLUTTER].some((one) => one.test(first)) && this.responses === 0;
    if (isTitle || (!hasContent && STATUS_LINE.test(first))) return;
    const next = mayGoOn ? rest.findIndex((line) => STATUS_LINE.test(line)) : -1;
    this.hasBody = next < 0 && first !== '';
    const mayBeHeaders = this.hasBody ? rest.slice(0, 3) : [];
    this.doubtful = mayBeHeaders.find((line) => DECISIVE.test(line)) ?? '';
    this.#at += next < 0 ? rest.length : next;
  }

  /**
   * Reads a title, a status line or a request line. Returns false for any other line.
   * @param {string} line
   */
  #readStart(line) {
    const title = TITLE.exec(line);
    const isNew = this.#side === 'request' || !this.hasResponse;
    const status = STATUS_LINE.exec(line) ?? (isNew ? /^(\d{3})(?: |$)/.exec(line) : null);
    const request = REQUEST_LINE.exec(NAME_ALONE.test(line) || FIELD.test(line) ? '' : line);
    if (title !== null) {
      this.#isPanel = true;
      this.#isInSummary = /^summary/i.test(line);
      const side = /** @type {'request' | 'response' | undefined} */ (title[1]?.toLowerCase());
      this.#side = side ?? this.#side;
      this.#isDivided ||= side !== undefined;
    } else if (status !== null) {
      this.#side = 'response';
      this.isRedirected ||= String(this.response.status).startsWith('3');
      this.response = { status: Number(status[1]), headers: [] };
      this.responses += 1;
    } else if (request !== null) {
      const [, method = '', path = ''] = request;
      this.#side = 'request';
      this.#isDivided = true;
      this.request = { method: method.toUpperCase(), path, headers: [] };
    } else if (this.#at === 1 && /^(\/|https?:\/\/)\S*$/.test(line)) {
      this.request.path = line;
    } else {
      return false;
    }
    return true;
  }

  /**
   * Reads a header, whose value may stand in the following lines.
   * @param {string} line
   * @returns {Field}
   */
  #readField(line) {
    const [, alone] = NAME_ALONE.exec(line) ?? [];
    const [, name = alone, given = ''] = FIELD.exec(line) ?? [];
    const isBelow = alone !== undefined && this.#isValueOf(alone, this.#peek());
    // Where each value stands below its name, an empty one leaves the name alone.
    const isInList = this.responses === 0 && this.#peek()?.includes(': ') === false;
    const isEmpty = line.endsWith(':') || isInList;
    if (name === undefined || (alone !== undefined && !isBelow && !isEmpty)) {
      throw new Error(`a header line is "Name: value", not "${line.slice(0, 80)}"`);
    }
    this.#isPanel ||= this.responses === 0 && (isBelow || (alone !== undefined && isInList));
    if (isBelow) return [name, this.#next()];
    let value = given;
    // A long value may go on in indented lines.
    while (/^\s+\S/.test(this.#lines[this.#at] ?? '') && !FIELD.test(this.#peek() ?? '')) {
      value += ` ${this.#next()}`;
    }
    return [name, value];
  }

  /**
   * Whether the line below a name is its value, and not the next header.
   * @param {string} name
   * @param {string | undefined} line
   */
  #isValueOf(name, line) {
    if (!line || /^:?[\w-]+:(\s|$)/.test(line)) return false;
    return !DECISIVE.test(line) || LISTS_NAMES.test(name);
  }

  /**
   * Begins the request's headers. A selection of a whole panel lacks the titles, and has the
   * response's headers first.
   */
  #divide() {
    const above = this[this.#side].headers;
    const mayBeBoth = this.#side === 'response' || this.response.status !== undefined;
    if (!this.#isDivided && this.responses === 0 && mayBeBoth && above.length > 0) {
      if (this.#side === 'request') this.response.headers.push(...above.splice(0));
      this.#side = 'request';
    }
    this.#isDivided = true;
  }

  /**
   * @param {string} given
   * @param {string} value
   */
  #add(given, value) {
    const name = given.toLowerCase();
    const isStatus =
      /^(:status|status ?code)$/.test(name) ||
      (name === 'status' && this.response.status === undefined && /^\d{3}/.test(value));
    if (FIRST_OF_REQUEST.test(name)) this.#divide();
    if (name.startsWith(':')) this.#side = isStatus ? 'response' : 'request';
    this.#isPanel ||= name.includes(' ');
    if (isStatus) {
      const [status] = /\d{3}/.exec(value) ?? [];
      if (status === undefined) throw new Error(`a status is a number, not "${value}"`);
      this.response.status = Number(status);
      // Firefox has the reason phrase in a line of its own.
      if (name === 'status' && /^Version/.test(this.#lines[this.#at + 1] ?? '')) this.#at += 1;
    } else if (name === ':method' || name === 'request method') {
      this.request.method = value.toUpperCase();
    } else if (name === ':path' || name === 'request url') {
      this.request.path = value;
    } else if (this.#isInSummary && OF_SUMMARY.test(name)) {
      if (name === 'url') this.request.path = value;
    } else if (/^[A-Z]+$/.test(given) && /^https?:/.test(value) && this.#at <= 2) {
      // Firefox has the method above the URL, and Safari begins with `URL:`.
      Object.assign(this.request, { path: value }, given !== 'URL' && { method: given });
    } else if (!/^:| /.test(name)) {
      this[this.#side].headers.push([name, value]);
    }
  }
}
