/** Reads a request log for a command, whose options are `--key` and `--header`. */
import { createReadStream } from 'node:fs';
import path from 'node:path';

import { UnknownLog } from './format.mjs';
import { readRequests } from './read.mjs';

const OPTIONS =
  'The options are --key COLUMN (a name, a number, HOST+PATH, PATH+QUERY, address or line) and ' +
  '--header yes|no.';
const READS = 'To choose the reads, use the playground, or call them GET in the file.';

/**
 * Where the reader asks for a choice, its summary or its error also names the options.
 * @param {string} file
 * @param {{ key?: string | undefined, header?: string | undefined }} options
 */
export async function readLogFile(file, { key, header }) {
  if (header !== undefined && header !== 'yes' && header !== 'no') {
    throw new Error(`--header ${header}: pass yes or no`);
  }
  const hasHeader = header === undefined ? undefined : header === 'yes';
  const chunks = createReadStream(file, { highWaterMark: 1 << 20 });
  try {
    const log = await readRequests(chunks, { name: path.basename(file), key, hasHeader });
    const remedy = log.operations.length === 0 ? OPTIONS : `${OPTIONS} ${READS}`;
    return log.warnings.length === 0 ? log : { ...log, summary: `${log.summary} ${remedy}` };
  } catch (error) {
    if (!(error instanceof UnknownLog) || error.columns.length === 0) throw error;
    throw new Error(`${error.message}. ${OPTIONS}`, { cause: error });
  }
}
