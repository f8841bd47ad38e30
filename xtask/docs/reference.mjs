/**
 * Writes docs/api.md, the API on one page, from the declarations and doc comments of src/ts: each
 * export, method and option, with the main clause of its comment and its `@defaultValue`.
 *
 *     node xtask/docs/reference.mjs        (`cargo xtask docs` does it too)
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import ts from 'typescript';

import { inRoot } from './tools.mjs';

/** Where the page is. */
export const REFERENCE = inRoot('docs/api.md');

/** The imports in the order of the page, each with the page that explains it. */
const ENTRIES = {
  '': 'semantics',
  persist: 'persistence',
  channel: 'persistence',
  bytes: 'bytes',
  metrics: 'monitoring',
  http: 'http',
  vite: 'guides/service-worker',
  register: 'guides/service-worker',
  cluster: 'cluster',
  redis: 'redis',
  'redis-node': 'redis',
  nats: 'nats',
  lru: 'from-lru-cache',
  ...Object.fromEntries(
    ['keyv', 'unstorage', 'next', 'apollo', 'hono', 'fastify'].map((name) => [name, 'adapters']),
  ),
};

/** Imports that have the exports of another, or some of them. */
const VARIANTS = { slim: '', js: '', 'http/slim': 'http', 'http/lite': 'http' };

/** Interfaces whose methods programs call; of the others the page has only the names. */
const CALLED = ['SyncCache', 'Transaction'];

/** Options that few programs need, or that repeat others: only their names and defaults. */
const BRIEF =
  /^(?:Policy|UndiciStore|Purge|Opaque|Engine|CacheNode|Listen|Redis|Gateway|Nats|Bucket)/;

/** Where the main clause of a comment ends: at a full stop, or at what explains it. */
const ENDS = [
  /\.(?: |$)|; |:? ```|(?<=(?: \S+){4}): | \(`/,
  /,? such as |, (?:for example|so that|(?:after )?which|whose|also if|as) /,
];

const LEAD = `# API

<!-- Written by \`node xtask/docs/reference.mjs\`. -->

This page lists every export and option. Defaults are in parentheses; an option without one is off.
Your editor shows the full comments and types.`;

const COLUMNS = 120;

const importOf = (entry) => `tidecache${entry && `/${entry}`}`;
const fileOf = (entry) => inRoot('src/ts/entry', `${entry.replace('/', '-') || 'default'}.ts`);
const code = (text) => `\`${text}\``;
const has = ({ flags }, flag) => (flags & flag) !== 0;
const isOurs = (node) => node?.getSourceFile().fileName.includes('/src/ts/') === true;

/** Returns the text of the page. */
export function reference() {
  checkEntries();
  const program = ts.createProgram([...Object.keys(ENTRIES), 'http/lite'].map(fileOf), {
    lib: ['lib.es5.d.ts'],
    module: ts.ModuleKind.NodeNext,
    strict: true,
    types: [],
  });
  const page = new Page(program);
  const sections = Object.keys(ENTRIES).flatMap((entry) => page.section(entry));
  return `${[LEAD, ...sections].join('\n\n')}\n`;
}

/** Throws if the package has an import that the page does not know. */
function checkEntries() {
  const { exports } = JSON.parse(readFileSync(inRoot('pkg.json'), 'utf8'));
  const entries = Object.keys(exports).map((name) => name.slice(2));
  const missing = entries.find(
    (name) => !(name.includes('.') || name in ENTRIES || name in VARIANTS),
  );
  if (missing !== undefined) throw new Error(`add ${missing} to xtask/docs/reference.mjs`);
}

/** Makes the sections of the page. What several entries export is described in the first. */
class Page {
  #program;
  #checker;
  /** The exports that an earlier part of the page has described. */
  #described = new Set();

  constructor(program) {
    this.#program = program;
    this.#checker = program.getTypeChecker();
  }

  /** Returns the paragraphs about one import. */
  section(entry) {
    const exports = this.#exportsOf(entry);
    const values = exports.filter((one) => has(one, ts.SymbolFlags.Value));
    const main = values.filter((one) => !this.#described.has(one) && !one.name.endsWith('Error'));
    const called = exports.filter((one) => CALLED.includes(one.name));
    const owners = [...main.filter((one) => has(one, ts.SymbolFlags.Class)), ...called];
    const groups = this.#optionGroups([...main, ...called]);
    // lru-cache's documentation explains its API.
    const isCopy = entry === 'lru';
    const listed = [...main, ...called, ...(isCopy ? [] : groups.keys())];
    const rest = exports.filter((one) => !listed.includes(one)).map((one) => one.name);
    for (const one of exports) this.#described.add(one);
    return [
      `## [${importOf(entry)}](${ENTRIES[entry]}.md)`,
      main.map((one) => wrap(`- ${code(this.#head(one))}: ${this.#summary(one)}`)).join('\n'),
      ...(rest.length === 0 ? [] : [wrap(`Other exports: ${rest.sort().map(code).join(', ')}.`)]),
      ...this.#variants(entry, values),
      ...(isCopy ? this.#names(owners, groups) : this.#details(owners, groups)),
    ];
  }

  /** Returns the methods of `owners` and the options, those without a heading first. */
  #details(owners, groups) {
    const options = [...groups].map(([group, users]) => this.#options(group, users));
    return [
      ...options.filter((paragraphs) => paragraphs.length === 1),
      ...owners.map((owner) => this.#methods(owner)),
      ...options.filter((paragraphs) => paragraphs.length > 1),
    ].flat();
  }

  /** Returns the names of all options and of the other members of `owners`. */
  #names(owners, groups) {
    const declared = [...groups.keys()].flatMap(({ declarations }) => declarations[0].members);
    const options = new Set(declared.map(({ name }) => name.text));
    const members = owners.flatMap((owner) => this.#membersOf(owner)).map(({ name }) => name);
    const isOption = (name) => options.has(name) && name !== 'size';
    const list = (names) => names.map(code).join(', ');
    return [
      wrap(`Members: ${list(members.filter((name) => !isOption(name)))}.`),
      wrap(`Options, with lru-cache's defaults: ${list([...options])}.`),
    ];
  }

  #exportsOf(entry) {
    const module = this.#checker.getSymbolAtLocation(this.#program.getSourceFile(fileOf(entry)));
    return this.#checker
      .getExportsOfModule(module)
      .map((one) => (has(one, ts.SymbolFlags.Alias) ? this.#checker.getAliasedSymbol(one) : one));
  }

  /** Returns a sentence on each import that is a variant of `entry`. */
  #variants(entry, values) {
    const names = Object.keys(VARIANTS).filter((name) => VARIANTS[name] === entry);
    const sentences = names.map((name) => {
      const kept = name.endsWith('lite') ? this.#exportsOf(name) : values;
      const lacking = values.filter((one) => !kept.includes(one)).map((one) => code(one.name));
      const what = lacking.length === 0 ? 'has the same exports' : `lacks ${lacking.join(', ')}`;
      return `${code(importOf(name))} ${what}.`;
    });
    return sentences.length === 0 ? [] : [wrap(sentences.join(' '))];
  }

  /** Returns the public members of a class or interface. */
  #membersOf(owner) {
    const hidden = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;
    return this.#checker
      .getPropertiesOfType(this.#checker.getDeclaredTypeOfSymbol(owner))
      .filter(({ name, declarations: [node] }) => /^[a-z]/i.test(name) && isOurs(node))
      .filter(({ declarations: [node] }) => (ts.getCombinedModifierFlags(node) & hidden) === 0);
  }

  /** Returns a heading and the methods and properties of a class, if it has methods. */
  #methods(owner) {
    const members = this.#membersOf(owner);
    const hasMethods = members.some((one) => has(one, ts.SymbolFlags.Method));
    if (!hasMethods || this.#isPreset(owner)) return [];
    const heads = members.map((one) => code(this.#head(one)));
    return [`### ${owner.name}`, wrap(heads.join(', '))];
  }

  /** Whether an export is `TTLCache` with a fixed policy. */
  #isPreset(symbol) {
    const [base] = this.#checker.getDeclaredTypeOfSymbol(symbol).getBaseTypes() ?? [];
    return base?.symbol.name === 'TTLCache';
  }

  #signaturesOf(symbol) {
    const type = this.#checker.getTypeOfSymbol(symbol);
    const isOpen = ({ declaration }) =>
      (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Protected) === 0;
    const isCallable = has(symbol, ts.SymbolFlags.Function | ts.SymbolFlags.Method);
    return isCallable ? type.getCallSignatures() : type.getConstructSignatures().filter(isOpen);
  }

  /** Returns a name with the parameters of its longest signature. */
  #head(symbol) {
    const signatures = this.#signaturesOf(symbol);
    if (signatures.length === 0) return symbol.name;
    const lists = signatures.map(({ parameters }) => parameters);
    const longest = lists.reduce((one, other) => (other.length > one.length ? other : one));
    const least = Math.min(...signatures.map(({ minArgumentCount }) => minArgumentCount));
    const names = longest.map(({ name, valueDeclaration: node }, at) => {
      if (node.dotDotDotToken !== undefined) return `...${name}`;
      const shown = membersOfLiteral(node.type) ?? (ts.isIdentifier(node.name) ? name : 'options');
      return `${shown}${at < least ? '' : '?'}`;
    });
    const start = has(symbol, ts.SymbolFlags.Class) ? 'new ' : '';
    return `${start}${symbol.name}(${names.join(', ')})`;
  }

  /** Returns the interfaces of options that these exports take, each with the calls that do. */
  #optionGroups(symbols) {
    const groups = new Map();
    const note = (type, user) => {
      for (const part of type.isUnion() ? type.types : [type]) {
        for (const option of this.#checker.getPropertiesOfType(part)) {
          const { parent } = option.declarations?.[0] ?? {};
          if (!isOurs(parent) || !/(?:Options|Shell)$/.test(parent.name?.text ?? '')) continue;
          const group = this.#checker.getSymbolAtLocation(parent.name);
          groups.set(group, (groups.get(group) ?? new Set()).add(user));
          const inner = this.#checker.getTypeOfSymbol(option).getNonNullableType();
          note(this.#checker.getElementTypeOfArrayType(inner) ?? inner, option.name);
        }
      }
    };
    const visit = (symbol) => {
      for (const parameter of this.#signaturesOf(symbol).flatMap(({ parameters }) => parameters)) {
        note(this.#checker.getTypeOfSymbol(parameter).getNonNullableType(), symbol.name);
      }
    };
    for (const symbol of symbols.filter((one) => !this.#isPreset(one))) {
      visit(symbol);
      if (has(symbol, ts.SymbolFlags.Class)) this.#membersOf(symbol).forEach(visit);
    }
    return groups;
  }

  /** Returns a heading, the calls that take these options, and the options. */
  #options(group, users) {
    const options = group.declarations[0].members.map(({ name }) =>
      this.#checker.getSymbolAtLocation(name),
    );
    const calls = `For ${[...users].map(code).join(', ')}:`;
    if (BRIEF.test(group.name)) {
      const heads = options.map((one) => this.#optionHead(one));
      return [wrap(`**${group.name}.** ${calls} ${heads.join(', ')}.`)];
    }
    const lines = options.map((one) => wrap(`- ${this.#optionHead(one)}: ${this.#summary(one)}`));
    return [`### ${group.name}`, wrap(calls), lines.join('\n')];
  }

  /** Returns the name of an option, its values if they are a few words, and its default. */
  #optionHead(option) {
    const type = this.#checker.getTypeOfSymbol(option).getNonNullableType();
    const values = type.isUnion() ? type.types.map((one) => this.#checker.typeToString(one)) : [];
    const shown = /^(?:false\|)?"[^"]+"(?:\|"[^"]+"){1,2}$/.test(values.join('|'))
      ? values.join('|').replaceAll('"', "'")
      : membersOfLiteral(option.valueDeclaration.type);
    const fallback = has(option, ts.SymbolFlags.Optional) ? this.#default(option) : 'required';
    const name = code(shown === undefined ? option.name : `${option.name}: ${shown}`);
    return fallback === undefined ? name : `${name} (${fallback})`;
  }

  #default(option) {
    const tag = option.getJsDocTags(this.#checker).find(({ name }) => name === 'defaultValue');
    const text = tag && plain(tag.text).split(/[;:] |, as /)[0];
    return text === 'none' ? undefined : text;
  }

  /** Returns the main clause of a doc comment as a sentence. */
  #summary(symbol) {
    const text = plain(symbol.getDocumentationComment(this.#checker));
    if (text === '') {
      const file = path.relative(inRoot(), symbol.declarations[0].getSourceFile().fileName);
      throw new Error(`${file}: ${symbol.name} has no doc comment`);
    }
    return `${ENDS.reduce((rest, end) => rest.split(end)[0], text)}.`;
  }
}

/** Returns `{ a, b }` for a type that is written as an object with these members. */
function membersOfLiteral(type) {
  if (type === undefined || !ts.isTypeLiteralNode(type)) return undefined;
  return `{ ${type.members.map(({ name }) => name.getText()).join(', ')} }`;
}

/** Returns the parts of a comment as one line of Markdown. */
function plain(parts = []) {
  const text = parts.map(({ text }) => text).join('');
  return text
    .replace(/\{@link (\S+?) ?\}/g, '`$1`')
    .replace(/\s+/g, ' ')
    .trim();
}

/** Breaks a paragraph or an item of a list into lines, but not inside code. */
function wrap(text) {
  const indent = text.startsWith('- ') ? '  ' : '';
  const lines = [];
  for (const word of text.match(/(?:`[^`]*`|\S)+/g)) {
    if (lines.length === 0) lines.push(word);
    else if (lines.at(-1).length + word.length < COLUMNS) lines.push(`${lines.pop()} ${word}`);
    else lines.push(indent + word);
  }
  return lines.join('\n');
}

/** Writes the page. */
export function writeReference() {
  writeFileSync(REFERENCE, reference());
}

if (process.argv[1] === fileURLToPath(import.meta.url)) writeReference();
