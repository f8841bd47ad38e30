/** Compares the APIs of two packages: their entry points, exports and error codes. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import {
  declarationsIn,
  missingNeeds,
  missingPlaces,
  resolve,
  typesOf,
} from '../../../lib/releases/entries.mjs';
import { compare } from './declarations.mjs';
import { asAddition, asBreak } from './findings.mjs';
import { normalize } from './normal.mjs';

/** Returns a message for each change that breaks programs written for the package in `was`. */
export function breaksBetween(was, is) {
  const codes = codesOf(is);
  const sentences = [
    ...missingPlaces(was, is),
    ...missingNeeds(was, is),
    ...codesOf(was)
      .filter((code) => !codes.includes(code))
      .map((code) => `no error has the code ${code} any more: a program that waits for it fails`),
  ];
  for (const { entries, findings } of compareTypes(was, is)) {
    sentences.push(...findings.map((finding) => `${entries}: ${asBreak(finding)}`));
  }
  return [...new Set(sentences)];
}

/** Returns a line for each addition in the package in `is`, compared with the package in `was`. */
export function additionsBetween(was, is) {
  const codes = codesOf(was);
  const lines = [
    ...missingPlaces(is, was)
      .filter((sentence) => sentence.includes(' is gone: '))
      .map((sentence) => sentence.replace(/ is gone: .*/, ' is new')),
    ...codesOf(is)
      .filter((code) => !codes.includes(code))
      .map((code) => `${code} is new`),
  ];
  for (const { entries, findings, texts } of compareTypes(is, was)) {
    const [now, before] = texts.map((text) => normalize(text).declarations);
    const names = [...now.keys()].filter((name) => !before.has(name));
    const found = findings.filter(({ declaration }) => !names.includes(declaration));
    const added = [...found.map(asAddition), ...names.map((name) => now.get(name))];
    lines.push(...added.map((text) => `${entries}: ${text}`));
  }
  return [...new Set(lines)].sort();
}

/** Returns the error codes that occur in the package's scripts. */
export function codesOf(folder) {
  const scripts = readdirSync(folder).filter((name) => name.endsWith('.js'));
  const texts = scripts.map((name) => readFileSync(path.join(folder, name), 'utf8'));
  return [...new Set(texts.join('\n').match(/ERR_CACHE_[A-Z_]*[A-Z]/g))].sort();
}

/** Compares the declarations of all entry points. Identical declarations are compared only once. */
function compareTypes(was, is) {
  const pairs = new Map();
  for (const place of typesOf(was)) {
    const file = resolve(is, place);
    if (file !== undefined) {
      const texts = [path.join(was, place.target), path.join(is, file)].map(declarationsIn);
      const key = texts.join('\0');
      const pair = pairs.get(key) ?? { texts, entries: new Set() };
      pair.entries.add(place.entry);
      pairs.set(key, pair);
    }
  }
  const changed = [...pairs.values()].filter(({ texts: [before, now] }) => before !== now);
  const findings = compare(changed.map(({ texts: [before, now] }) => ({ was: before, is: now })));
  return changed.map(({ texts, entries }, index) => {
    return { texts, entries: [...entries].join(', '), findings: findings[index] };
  });
}
