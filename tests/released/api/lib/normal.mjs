/**
 * Declarations rewritten so that the type checker can compare two versions of them.
 *
 * - Methods become properties that hold functions: the parameters of methods are compared in both
 *   directions, which hides that one has become narrower; those of functions are not.
 * - A class `C` becomes four types: `C`, which is the same in all versions, since programs get its
 *   instances from the package that they give them to; `C$Members` and `C$Statics`, which have what
 *   it offers, and `C$Hooks`, which has what a subclass may override. Private members are left out.
 */
import { ts } from './typescript.mjs';

const { factory: make, SyntaxKind: Kind } = ts;

/**
 * Types that users get from one function and give to another, and do not look into: their members
 * are the package's own affair.
 */
export const OPAQUE = new Set(['Attachable', 'PairStore', 'Storage']);

/** Types that users get from the package only, too, and may look into: held like classes. */
const HANDLES = new Set(['Engine']);

const printer = ts.createPrinter({ removeComments: true });
const exported = make.createModifier(Kind.ExportKeyword);
const readonly = make.createModifier(Kind.ReadonlyKeyword);

/** What the compared file says of one declaration file. */
export function normalize(text, fileName = 'index.d.ts') {
  const source = ts.createSourceFile(fileName, text, ts.ScriptTarget.ES2022, true);
  const classes = new Map(source.statements.filter(ts.isClassDeclaration).map(byName));
  const exports = new Set(
    source.statements
      .filter(ts.isExportDeclaration)
      .flatMap(({ exportClause }) => exportClause.elements.map(({ name }) => name.text)),
  );
  const statements = [];
  /** Name to its parameters of type, for all types that can be compared by themselves. */
  const named = new Map();
  for (const statement of source.statements) {
    if (ts.isClassDeclaration(statement)) {
      statements.push(...classTypes(statement, classes, exports));
      for (const part of ['$Members', '$Hooks']) {
        named.set(statement.name.text + part, statement.typeParameters ?? []);
      }
    } else if (!ts.isExportDeclaration(statement)) {
      statements.push(...otherStatement(statement, named));
    }
  }
  const print = (node) => printer.printNode(ts.EmitHint.Unspecified, node, source);
  const parametersOf = (name) => named.get(name).map(print);
  return {
    text: [...source.typeReferenceDirectives, ...statements].map(print).join('\n'),
    exports,
    /** Each class and what it extends. */
    classes: new Map([...classes].map(([name, one]) => [name, baseOf(one)?.expression.text])),
    values: new Map(source.statements.flatMap(valueOf)),
    named: new Map([...named.keys()].map((name) => [name, parametersOf(name)])),
    declarations: declarationsOf(source),
  };
}

/** Returns the name of a function or constant with what it is. */
function valueOf(statement) {
  if (ts.isFunctionDeclaration(statement)) {
    return [[statement.name.text, 'call']];
  }
  return ts.isVariableStatement(statement)
    ? statement.declarationList.declarations.map(({ name }) => [name.text, 'constant'])
    : [];
}

const byName = (declaration) => [declaration.name.text, declaration];

/** Returns each declaration by its name, as people read it: without comments. */
function declarationsOf(source) {
  const texts = new Map();
  for (const statement of source.statements) {
    const name = statement.name ?? statement.declarationList?.declarations[0].name;
    if (name !== undefined) {
      const text = printer.printNode(ts.EmitHint.Unspecified, statement, source);
      texts.set(name.text, [texts.get(name.text), text].filter(Boolean).join('\n'));
    }
  }
  return texts;
}

function otherStatement(statement, named) {
  const name = statement.name?.text;
  if (ts.isModuleDeclaration(statement)) {
    // `LRUCache` has a namespace of types, whose names tests/package/types/lru.ts keeps.
    return [];
  }
  if (ts.isInterfaceDeclaration(statement)) {
    if (OPAQUE.has(name)) {
      return [brand(statement)];
    }
    const interfaces = HANDLES.has(name)
      ? [brand(statement), withMembers(statement, `${name}$Members`)]
      : [withMembers(statement, name)];
    named.set(interfaces.at(-1).name.text, statement.typeParameters ?? []);
    return interfaces;
  }
  if (ts.isTypeAliasDeclaration(statement)) {
    named.set(name, statement.typeParameters ?? []);
  }
  const rewritten = rewrite(statement);
  if (ts.isImportDeclaration(statement)) {
    return [rewritten];
  }
  if (name === undefined && !ts.isVariableStatement(statement)) {
    throw new Error(`nobody knows how to compare ${ts.SyntaxKind[statement.kind]}`);
  }
  const kept = (rewritten.modifiers ?? []).filter(({ kind }) => kind !== Kind.ExportKeyword);
  return [replaceModifiers(rewritten, [exported, ...kept])];
}

function replaceModifiers(node, modifiers) {
  if (ts.isTypeAliasDeclaration(node)) {
    const { name, typeParameters, type } = node;
    return make.updateTypeAliasDeclaration(node, modifiers, name, typeParameters, type);
  }
  if (ts.isFunctionDeclaration(node)) {
    const { name, typeParameters, parameters, type } = node;
    const rest = [undefined, name, typeParameters, parameters, type, undefined];
    return make.updateFunctionDeclaration(node, modifiers, ...rest);
  }
  return make.updateVariableStatement(node, modifiers, node.declarationList);
}

function withMembers(declaration, name) {
  const members = rewriteMembers(declaration.members);
  const { typeParameters, heritageClauses } = declaration;
  return make.createInterfaceDeclaration(
    [exported],
    name,
    typeParameters,
    heritageClauses?.map((clause) => ts.visitNode(clause, rewrite)),
    members,
  );
}

/** Returns `name` as a type that only says its name and its parameters, and what it extends. */
function brand({ name, typeParameters }, heritage) {
  const mark = make.createStringLiteral(`this is ${name.text}`);
  const of = make.createTupleTypeNode((typeParameters ?? []).map(referTo));
  return make.createInterfaceDeclaration([exported], name, typeParameters, heritage, [
    make.createPropertySignature([readonly], mark, undefined, of),
  ]);
}

const referTo = ({ name }) => make.createTypeReferenceNode(name);

function classTypes(declaration, classes, exports) {
  const { name, typeParameters, members } = declaration;
  const self = make.createTypeReferenceNode(name, typeParameters?.map(referTo));
  const base = baseOf(declaration);
  const isHidden = ({ name: member, modifiers }) =>
    (member && ts.isPrivateIdentifier(member)) || has(modifiers, Kind.PrivateKeyword);
  const shown = members.filter(
    (member) => !isHidden(member) && !ts.isConstructorDeclaration(member),
  );
  const isStatic = ({ modifiers }) => has(modifiers, Kind.StaticKeyword);
  const isHook = ({ modifiers }) => has(modifiers, Kind.ProtectedKeyword);
  const part = (suffix, own) =>
    make.createInterfaceDeclaration(
      [exported],
      name.text + suffix,
      typeParameters,
      classes.has(base?.expression.text)
        ? [extend(base.expression.text + suffix, base.typeArguments)]
        : [],
      rewriteMembers(own, self),
    );
  const statics = `${name.text}$Statics`;
  return [
    brand(declaration, ancestor(declaration, classes, exports)),
    part(
      '$Members',
      shown.filter((member) => !isStatic(member) && !isHook(member)),
    ),
    part(
      '$Hooks',
      shown.filter((member) => !isStatic(member) && isHook(member)),
    ),
    make.createInterfaceDeclaration([exported], statics, undefined, undefined, [
      ...constructorsOf(declaration, classes, self),
      ...rewriteMembers(shown.filter(isStatic), self),
    ]),
    declareConstant(name, make.createTypeReferenceNode(statics)),
  ];
}

/** Returns what a class extends as programs see it: the next class that they can import. */
function ancestor(declaration, classes, exports) {
  let base = baseOf(declaration);
  while (classes.has(base?.expression.text) && !exports.has(base.expression.text)) {
    base = baseOf(classes.get(base.expression.text));
  }
  return base && [make.createHeritageClause(Kind.ExtendsKeyword, [base])];
}

const has = (modifiers, kind) => modifiers?.some((modifier) => modifier.kind === kind) ?? false;

const baseOf = ({ heritageClauses }) =>
  heritageClauses?.find(({ token }) => token === Kind.ExtendsKeyword)?.types[0];

function extend(name, typeArguments) {
  const type = make.createExpressionWithTypeArguments(make.createIdentifier(name), typeArguments);
  return make.createHeritageClause(Kind.ExtendsKeyword, [type]);
}

function declareConstant(name, type) {
  const variable = make.createVariableDeclaration(name, undefined, type);
  return make.createVariableStatement(
    [exported, make.createModifier(Kind.DeclareKeyword)],
    make.createVariableDeclarationList([variable], ts.NodeFlags.Const),
  );
}

/** Returns what `new` takes; nothing for an abstract class. */
function constructorsOf(declaration, classes, self) {
  if (has(declaration.modifiers, Kind.AbstractKeyword)) {
    return [];
  }
  let owner = declaration;
  while (owner && !owner.members.some(ts.isConstructorDeclaration)) {
    owner = classes.get(baseOf(owner)?.expression.text);
  }
  const isOpen = ({ modifiers }) => !has(modifiers, Kind.ProtectedKeyword);
  const constructors = owner?.members.filter(ts.isConstructorDeclaration) ?? [{ parameters: [] }];
  return constructors.filter(isOpen).map(({ parameters }) =>
    make.createConstructSignature(
      declaration.typeParameters,
      parameters.map((parameter) => ts.visitNode(parameter, rewrite)),
      self,
    ),
  );
}

/** Returns members in which all functions of one name are one property. */
function rewriteMembers(members, self) {
  const visit = (node) => ts.visitNode(node, (inner) => rewrite(inner, self));
  const functions = new Map();
  const others = [];
  for (const member of members) {
    const isMethod = ts.isMethodSignature(member) || ts.isMethodDeclaration(member);
    const { type, questionToken, modifiers } = member;
    if (isMethod) {
      const key = member.name.getText();
      const group = functions.get(key) ?? { name: member.name, questionToken, calls: [] };
      const parameters = member.parameters.map(visit);
      const generic = member.typeParameters?.map(visit);
      group.calls.push(make.createCallSignature(generic, parameters, visit(type)));
      functions.set(key, group);
    } else if (ts.isGetAccessor(member) || ts.isPropertyDeclaration(member)) {
      const isFixed = ts.isGetAccessor(member)
        ? !members.some((other) => ts.isSetAccessor(other) && other.name.text === member.name.text)
        : has(modifiers, Kind.ReadonlyKeyword);
      const typed = visit(type) ?? make.createKeywordTypeNode(Kind.StringKeyword);
      const kept = isFixed ? [readonly] : [];
      others.push(make.createPropertySignature(kept, member.name, questionToken, typed));
    } else if (!ts.isSetAccessor(member)) {
      others.push(visit(member));
    }
  }
  const methods = [...functions.values()].map(({ name, questionToken, calls }) =>
    make.createPropertySignature(
      [readonly],
      name,
      questionToken,
      make.createTypeLiteralNode(calls),
    ),
  );
  return [...others, ...methods];
}

/** Rewrites the members of all types within `node`; in a class `this` is the class, `self`. */
function rewrite(node, self) {
  const visit = (inner) => {
    if (self !== undefined && ts.isThisTypeNode(inner)) {
      return self;
    }
    if (ts.isTypeLiteralNode(inner)) {
      return make.createTypeLiteralNode(rewriteMembers(inner.members, self));
    }
    return ts.visitEachChild(inner, visit, undefined);
  };
  return visit(node);
}
