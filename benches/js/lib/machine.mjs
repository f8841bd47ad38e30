/** Describes a benchmark run: the machine, the versions, the date and the command. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../../..');
const readJson = (file) => JSON.parse(readFileSync(path.join(root, file), 'utf8'));

/** Returns the versions of installed packages, by name. */
export const versionsOf = (names) =>
  Object.fromEntries(
    names
      .map((alias) => readJson(`node_modules/${alias}/package.json`))
      .map(({ name, version }) => [name, version]),
  );

/** Returns the description for the top of a report and for the JSON file. */
export function describeMachine(packageFolder, args) {
  const [cpu] = os.cpus();
  const build = createHash('sha256');
  const code = readdirSync(packageFolder).filter((name) => /\.(js|wasm)$/.test(name));
  for (const file of code.sort()) {
    build.update(readFileSync(path.join(packageFolder, file)));
  }
  return {
    date: new Date().toISOString(),
    command: ['node benches/js/main.mjs', ...args].join(' '),
    // The arguments that affect the results.
    settings: args.filter(
      (word, at) =>
        /^--(quick|full|rounds|cells)/.test(word) || /^--(rounds|cells)$/.test(args[at - 1]),
    ),
    cpu: cpu?.model.trim() ?? 'unknown',
    cores: os.cpus().length,
    memoryGb: Math.round(os.totalmem() / 2 ** 30),
    system: `${os.platform()} ${os.release()} ${os.arch()}`,
    node: process.versions.node,
    v8: process.versions.v8,
    version: JSON.parse(readFileSync(path.join(packageFolder, 'package.json'))).version,
    build: build.digest('hex').slice(0, 12),
    loadAtStart: os.loadavg()[0],
  };
}

/** Prints the description. */
export function printMachine(machine) {
  const { cpu, cores, memoryGb, node, version, build, date, command, loadAtStart } = machine;
  console.log(`${command}\n${date}, Node ${node}, tidecache ${version}, build ${build}`);
  console.log(
    `${cpu}, ${cores} cores, ${memoryGb} GB, load ${loadAtStart.toFixed(1)} at the start`,
  );
}
