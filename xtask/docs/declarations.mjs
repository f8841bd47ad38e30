/** Reads src/ts for the reference: exports, members, signatures and doc comments. */
import ts from 'typescript';

import { inRoot } from './tools.mjs';

/** A longer signature gets a line for each parameter. */
const COLUMNS = 80;

const TAG = /(?:^|\s)@(defaultValue|deprecated|example|internal|param|returns|throws)\b/;

const LINTER_COMMENT = /^ *\/\/ eslint-.*\n/gm;
const DOC_COMMENT = /\/\*\*[^]*?\*\//g;

const fileOf = (entry) => inRoot('src/ts/entry', `${entry.replace('/', '-') || 'default'}.ts`);
const isOurs = (node) => node?.getSourceFile().fileName.includes('/src/ts/') === true;
const hasModifier = (node, flags) => (ts.getCombinedModifierFlags(node) & flags) !== 0;

/** The TypeScript declarations that are reachable from the given entry points of the package. */
export class Declarations {
  #program;
  #checker;

  constructor(entries) {
    this.#program = ts.createProgram(entries.map(fileOf), {
      lib: ['lib.es5.d.ts'],
      module: ts.ModuleKind.NodeNext,
      strict: true,
      types: [],
    });
    this.#checker = this.#program.getTypeChecker();
  }

  /** Returns the symbols that an entry exports. */
  exportsOf(entry) {
    const module = this.#checker.getSymbolAtLocation(this.#program.getSourceFile(fileOf(entry)));
    return this.#checker.getExportsOfModule(module).map((one) => this.#resolve(one));
  }

  /** Returns the members that a class or interface inherits, by the symbol that declares them. */
  inheritedBy(symbol) {
    const found = new Map();
    for (const member of this.#checker.getDeclaredTypeOfSymbol(symbol).getProperties()) {
      const node = member.declarations?.[0];
      if (!isOurs(node) || !isPublic(node) || node.parent.name === undefined) continue;
      const owner = this.#checker.getSymbolAtLocation(node.parent.name);
      if (owner !== symbol) found.set(owner, [...(found.get(owner) ?? []), nameOf(node)]);
    }
    return found;
  }

  /** Returns the types of the package that the signatures of `nodes` name. */
  typesIn(nodes) {
    const found = new Set();
    const visit = (node) => {
      if (ts.isTypeReferenceNode(node)) {
        const symbol = this.#resolve(this.#checker.getSymbolAtLocation(node.typeName));
        const declared = symbol?.declarations?.[0];
        if (isOurs(declared) && ts.isSourceFile(declared.parent)) found.add(symbol);
      }
      ts.forEachChild(node, visit);
    };
    for (const { type } of nodes.flatMap((node) => [...parametersOf(node), node])) {
      if (type !== undefined) visit(type);
    }
    return [...found];
  }

  /** Returns a declaration as its users see it, without a body or an initial value. */
  signatureOf(node) {
    if (ts.isTypeAliasDeclaration(node)) {
      return node
        .getText()
        .replace(LINTER_COMMENT, '')
        .replace(/^export |;$/g, '');
    }
    const isNew = ts.isConstructorDeclaration(node);
    const name = isNew ? `new ${node.parent.name.text}` : modifiersOf(node) + nameOf(node);
    const isOptional = node.questionToken ?? (ts.isParameter(node) ? node.initializer : undefined);
    const head = `${node.dotDotDotToken ? '...' : ''}${name}${isOptional ? '?' : ''}`;
    const result = isNew ? '' : `: ${this.#typeOf(node)}`;
    if (node.parameters === undefined || ts.isGetAccessor(node)) return head + result;
    const parameters = parametersOf(node).map((one) => this.signatureOf(one));
    if (ts.isIndexSignatureDeclaration(node)) return `[${parameters}]${result}`;
    const generics = (isNew ? node.parent : node).typeParameters?.map(oneLine).join(', ');
    const start = generics === undefined ? head : `${head}<${generics}>`;
    const line = `${start}(${parameters.join(', ')})${result}`;
    if (line.length <= COLUMNS || parameters.length === 0) return line;
    return `${start}(\n${parameters.map((one) => `  ${one},\n`).join('')})${result}`;
  }

  /** Whether `node` is a property of a class whose constructor has an option of that name. */
  mirrorsOption(node) {
    if (!ts.isPropertyDeclaration(node) && !ts.isGetAccessor(node)) return false;
    const options = node.parent.members.find(ts.isConstructorDeclaration)?.parameters[0];
    const option = options && this.#checker.getTypeAtLocation(options).getProperty(nameOf(node));
    return option !== undefined;
  }

  #typeOf(node) {
    if (node.type !== undefined) return oneLine(node.type);
    const type = this.#checker.getTypeAtLocation(node);
    return this.#checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation);
  }

  #resolve(symbol) {
    return symbol?.flags & ts.SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol;
  }
}

/** Returns the public members that a class or interface declares: the overloads of each name. */
export function membersOf(symbol) {
  const nodes = symbol.declarations.flatMap(({ members = [] }) => members).filter(isPublic);
  const names = [...new Set(nodes.map(nameOf))];
  return new Map(names.map((name) => [name, overloads(nodes.filter((n) => nameOf(n) === name))]));
}

/** Returns the declarations of one name without the implementation behind its overloads. */
export function overloads(nodes) {
  const declared = nodes.filter((node) => node.body === undefined);
  return declared.length > 0 ? declared : nodes;
}

/** Returns the doc comment of a declaration: its text, and its tags as `[name, text]`. */
export function commentOf(node) {
  const { jsDoc } = ts.isVariableDeclaration(node) ? node.parent.parent : node;
  const raw = jsDoc?.at(-1).getText().slice(3, -2) ?? '';
  const parts = raw.replace(/^ *\* ?/gm, '').split(TAG);
  const [text, ...rest] = parts.map((part) => part.trim());
  return { text, tags: rest.flatMap((name, at) => (at % 2 === 0 ? [[name, rest[at + 1]]] : [])) };
}

function isPublic(node) {
  if (ts.isClassStaticBlockDeclaration(node) || ts.isSetAccessor(node)) return false;
  const { Private, Protected, Static } = ts.ModifierFlags;
  // Protected methods are the hooks of subclasses.
  const hidden = ts.isMethodDeclaration(node) ? Private : Private | Protected;
  const name = nameOf(node);
  return !(
    hasModifier(node, hidden) ||
    /^#|^\[(?!Symbol\.\w*(?:dispose|iterator))/i.test(name) ||
    (name === 'name' && hasModifier(node, Static)) ||
    commentOf(node).tags.some(([tag]) => tag === 'internal')
  );
}

function nameOf(node) {
  if (ts.isConstructorDeclaration(node)) return 'constructor';
  if (node.name === undefined) return ts.isConstructSignatureDeclaration(node) ? 'new ' : '';
  return ts.isObjectBindingPattern(node.name) ? 'options' : node.name.getText();
}

function modifiersOf(node) {
  if (hasModifier(node, ts.ModifierFlags.Static)) return 'static ';
  return hasModifier(node, ts.ModifierFlags.Protected) ? 'protected ' : '';
}

function parametersOf({ parameters = [] }) {
  return parameters.filter(({ name }) => name.getText() !== 'this');
}

function oneLine(node) {
  const code = node.getText().replace(LINTER_COMMENT, '').replace(DOC_COMMENT, '');
  return code.replace(/\s+/g, ' ').replace(/^\| /, '');
}
