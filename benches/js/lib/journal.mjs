/**
 * Saves each measurement immediately to the `--json` file, so that the same command can resume an
 * interrupted run.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';

/** Measurements, keyed by a description of the case. Without a file, they are only in memory. */
export class Journal {
  #file;
  #content;

  /** Opens or creates the journal of one build. Throws if the file is from another build. */
  constructor(file, machine) {
    this.#file = file;
    this.#content = { machine, reports: {}, measured: {} };
    if (file === undefined || !existsSync(file)) return;
    const found = JSON.parse(readFileSync(file, 'utf8'));
    if (found.machine?.build !== machine.build) {
      throw new Error(`${file} is of build ${found.machine?.build}; remove it, or name another`);
    }
    this.#content = found;
    this.#content.resumed = [...(found.resumed ?? []), machine.date];
  }

  /** The description of the machine from when the journal was created. */
  get machine() {
    return this.#content.machine;
  }

  /** The reports by part, including the reports of earlier runs. */
  get reports() {
    return this.#content.reports;
  }

  /** Returns the saved measurement for the key `what`, or `undefined`. */
  find(what) {
    return this.#content.measured[JSON.stringify(what)];
  }

  /** Saves a measurement under the key `what`. */
  add(what, measured) {
    this.#content.measured[JSON.stringify(what)] = measured;
    this.#save();
  }

  /** Saves the report of a part. */
  report(part, report, loadAtEnd) {
    this.#content.reports[part] = report;
    this.#content.machine.loadAtEnd = loadAtEnd;
    this.#save();
  }

  #save() {
    if (this.#file === undefined) return;
    // Write and rename, so that an interruption cannot leave a partial file.
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#content));
    renameSync(`${this.#file}.new`, this.#file);
  }
}
