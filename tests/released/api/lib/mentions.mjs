/**
 * Finds the parts of the declarations that the programs use. Every export, member, option and
 * parameter must be used by at least one program.
 *
 * Entry points repeat the declarations that they share. A member is identified by its name and the
 * text of its enclosing declaration, so one use counts for all entry points.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { ts } from './typescript.mjs';

import { typesOf } from '../../../lib/releases/entries.mjs';
import { packageOf } from '../../../lib/releases/packages.mjs';
import { OPAQUE } from './normal.mjs';

/** Returns the names of the parts that no program uses, such as `tidecache/lru: LRUCache.pop`. */
export function unmentioned(project, { program, files }) {
  const folder = packageOf(project);
  const checker = program.getTypeChecker();
  const used = new Set();
  const mark = (declaration) => {
    if (declaration?.getSourceFile().fileName.startsWith(folder)) {
      used.add(idOf(declaration));
    }
  };
  for (const file of files) {
    new Uses(checker, mark).visit(program.getSourceFile(file));
  }
  const places = typesOf(folder);
  const missing = new Map();
  for (const { entry, target } of places) {
    const file = path.join(folder, target);
    const text = readFileSync(file, 'utf8');
    const source = ts.createSourceFile(file, text, ts.ScriptTarget.ES2022, true);
    for (const { id, name } of partsOf(source)) {
      if (!used.has(id)) {
        missing.set(id, `${entry}: ${name}`);
      }
    }
  }
  return [...missing.values()];
}

/**
 * Returns an id for a part of a declaration, which is the same in every copy of the declaration.
 */
function idOf(declaration) {
  const statement = ts.findAncestor(declaration, ({ parent }) => parent && ts.isSourceFile(parent));
  const start = declaration.getStart() - statement.getStart();
  return `${statement.getText()}@${start}`;
}

/** Returns all parts of a declaration file that programs can use. */
function partsOf(source) {
  const shown = reachable(source);
  const parts = [];
  const visit = (node, owner) => {
    const isNamed = node.name !== undefined && !ts.isPrivateIdentifier(node.name);
    const name = isNamed ? `${owner}.${node.name.getText()}` : owner;
    const isMember = ts.isTypeElement(node) || ts.isClassElement(node);
    const isOpaque = name.includes('.__');
    if (isNamed && !isOpaque && (isMember || isGiven(node))) {
      parts.push({ id: idOf(node), name });
    }
    if (!ts.isConditionalTypeNode(node)) {
      node.forEachChild((child) => visit(child, name));
    }
  };
  for (const statement of source.statements.filter((one) => shown.has(nameOf(one)))) {
    statement.forEachChild((child) => visit(child, nameOf(statement)));
  }
  return parts;
}

/**
 * Whether a node is a parameter that programs pass, rather than one of their callbacks or hooks.
 */
function isGiven(node) {
  const { parent } = node;
  const isOurs =
    ts.isFunctionDeclaration(parent) ||
    ts.isMethodDeclaration(parent) ||
    (ts.isConstructorDeclaration(parent) && !isAbstract(parent.parent));
  const isHook = parent.modifiers?.some(({ kind }) => kind === ts.SyntaxKind.ProtectedKeyword);
  return ts.isParameter(node) && node.name.getText() !== 'this' && isOurs && !isHook;
}

function isAbstract({ modifiers }) {
  return modifiers?.some(({ kind }) => kind === ts.SyntaxKind.AbstractKeyword) ?? false;
}

const nameOf = (statement) =>
  (statement.name ?? statement.declarationList?.declarations[0].name)?.text;

/** Returns the names of the declarations reachable from exports, without entering opaque types. */
function reachable(source) {
  const statements = new Map();
  for (const statement of source.statements) {
    const name = nameOf(statement);
    statements.set(name, [...(statements.get(name) ?? []), statement]);
  }
  const found = new Set();
  const follow = (node) => {
    if (ts.isIdentifier(node) && statements.has(node.text) && !found.has(node.text)) {
      if (!OPAQUE.has(node.text)) {
        found.add(node.text);
        statements.get(node.text).forEach(follow);
      }
    }
    node.forEachChild(follow);
  };
  source.statements.filter(ts.isExportDeclaration).forEach(follow);
  return found;
}

/** Finds the declarations that a program uses, and passes each to `mark`. */
class Uses {
  #checker;
  #mark;

  constructor(checker, mark) {
    this.#checker = checker;
    this.#mark = mark;
  }

  visit(node) {
    if (ts.isIdentifier(node)) {
      this.#see(this.#checker.getSymbolAtLocation(node));
    }
    if (ts.isObjectLiteralElement(node) && ts.isObjectLiteralExpression(node.parent)) {
      this.#seeProperty(this.#checker.getContextualType(node.parent), node.name);
    } else if (ts.isBindingElement(node) && ts.isObjectBindingPattern(node.parent)) {
      const type = this.#checker.getTypeAtLocation(node.parent);
      if (node.dotDotDotToken) {
        this.#checker.getPropertiesOfType(type).forEach((property) => this.#see(property));
      } else {
        this.#seeProperty(type, node.propertyName ?? node.name);
      }
    } else if (ts.isIndexedAccessTypeNode(node) && ts.isLiteralTypeNode(node.indexType)) {
      this.#seeProperty(this.#checker.getTypeAtLocation(node.objectType), node.indexType.literal);
    } else if (ts.isClassElement(node) && ts.isClassLike(node.parent)) {
      const bases = this.#checker.getTypeAtLocation(node.parent).getBaseTypes?.() ?? [];
      bases.forEach((base) => this.#seeProperty(base, node.name));
    } else if (ts.isElementAccessExpression(node)) {
      this.#seeProperty(this.#checker.getTypeAtLocation(node.expression), node.argumentExpression);
    } else if (ts.isForOfStatement(node)) {
      this.#seeSymbol(node.expression, node.awaitModifier ? 'asyncIterator' : 'iterator');
    } else if (ts.isSpreadElement(node)) {
      this.#seeSymbol(node.expression, 'iterator');
    } else if (ts.isCallExpression(node) || ts.isNewExpression(node)) {
      this.#seeArguments(node);
    }
    node.forEachChild((child) => this.visit(child));
  }

  #see(symbol) {
    for (const root of symbol ? this.#checker.getRootSymbols(symbol) : []) {
      root.declarations?.forEach(this.#mark);
    }
  }

  #seeProperty(type, name) {
    if (type === undefined || name === undefined) {
      return;
    }
    if (ts.isPropertyAccessExpression(name) && name.expression.getText() === 'Symbol') {
      this.#seeNamed(type, name.name.text);
    } else if (ts.isComputedPropertyName(name)) {
      this.#seeProperty(type, name.expression);
    } else if (name.text !== undefined) {
      for (const one of type.isUnion() ? type.types : [type]) {
        this.#see(this.#checker.getPropertyOfType(one, name.text));
      }
    }
  }

  #seeSymbol(expression, name) {
    this.#seeNamed(this.#checker.getTypeAtLocation(expression), name);
  }

  /** Marks the property whose key is the well-known symbol `name`. */
  #seeNamed(type, name) {
    for (const one of type.isUnion() ? type.types : [type]) {
      const properties = this.#checker.getPropertiesOfType(one);
      properties
        .filter((property) => property.escapedName.startsWith(`__@${name}@`))
        .forEach((p) => this.#see(p));
    }
  }

  #seeArguments(call) {
    const { declaration } = this.#checker.getResolvedSignature(call) ?? {};
    const parameters = (declaration?.parameters ?? []).filter(({ name }) => name.text !== 'this');
    const given = call.arguments ?? [];
    parameters.slice(0, given.length).forEach(this.#mark);
    // If a literal's type is inferred, it is its own contextual type. So use the parameter's
    // constraint.
    given.filter(ts.isObjectLiteralExpression).forEach((literal) => {
      const parameter = parameters[given.indexOf(literal)];
      const type = parameter && this.#checker.getTypeAtLocation(parameter);
      const wanted = type && this.#checker.getBaseConstraintOfType(type);
      literal.properties.forEach(({ name }) => this.#seeProperty(wanted, name));
    });
  }
}
