/** What the readers of all formats of logs take, return and throw. */

/**
 * A parsed request, or the reason why a line is skipped.
 * @typedef {{ key: string, size?: string | undefined } | 'writes' | 'others'} Asked
 */
/**
 * A column that the user can choose as the key.
 * @typedef {{ value: string, label: string }} Choice
 */
/**
 * What the user has chosen. The rest is detected.
 * @typedef {object} Chosen
 * @property {string | undefined} [key] the key column's number (from 1) or name, the columns of a
 *   host, a path and a query joined by `+`, or `line`. In an access log it is `address`, perhaps
 *   after the number of the host's field and `+`
 * @property {boolean | undefined} [hasHeader] whether the log begins with the names of its columns
 * @property {readonly string[] | undefined} [reads] the operations that count as reads
 */
/**
 * A detected log format and its parser.
 * @typedef {object} Format
 * @property {string} name the name of the format
 * @property {Choice[]} columns
 * @property {(lines: readonly string[], isLast: boolean) => Asked[]} read
 * @property {() => Description} describe is called last, because any line can change the answer
 */
/**
 * How a log was read.
 * @typedef {object} Description
 * @property {string} key a description of what is used as the key
 * @property {string[]} doubts what was guessed, in sentences
 * @property {import('./operations.mjs').Operation[]} [operations] those that the user can choose
 */

/** Thrown if a log cannot be read. It has what the user can choose to change that. */
export class UnknownLog extends Error {
  /**
   * @param {string} message
   * @param {Choice[]} columns
   * @param {import('./operations.mjs').Operation[]} operations
   */
  constructor(message, columns = [], operations = []) {
    super(message);
    this.columns = columns;
    this.operations = operations;
  }
}
