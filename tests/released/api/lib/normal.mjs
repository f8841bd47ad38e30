/**
 * Normalizes declarations so that the type checker can compare two versions of them.
 *
 * - Methods become properties with function types. TypeScript compares method parameters
 *   bivariantly, which hides a narrowed parameter. It does not do that for function types.
 * - A class `C` becomes four types. `C` is the same in all versions, since programs pass instances
 *   back to the package that created them. `C$Members` and `C$Statics` have its public API, and
 *   `C$Hooks` has the members that a subclass may override. Private members are left out.
 */
import { ts } from './typescript.mjs';

const { factory: make, SyntaxKind: Kind } = ts;

/** Opaque types, which users only pass from one function to another. Their members are internal. */
export const OPAQUE = new Set(['Attachable', 'PairStore', 'Storage']);

/** Types that only the package creates, but whose members are public. Compared like classes. */
const HANDLES = new Set(['Engine']);

const printer = ts.createPrinter({ removeComments: true });
const exported = make.createModifier(Kind.ExportKeyword);
const readonly = make.createModifier(Kind.ReadonlyKeyword);

/** Returns the normalized text of a declaration file, with its exports, classes and named types. */
export function normalize(text, fileName = 'index.d.ts') {
  const source = ts.createSourceFile(fileName, text, ts.ScriptTarget.ES2022, true);
  const classes = new Map(source.statements.filter(ts.isClassDeclaration).map(byName));
  const exports = new Set(
    source.statements
      .filter(ts.isExportDeclaration)
      .flatMap(({ exportClause }) => exportClause.elements.map(({ name }) => name.text)),
  );
  const statements = [];
  /** The type parameters of each type that can be compared on its own, by name. */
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
    /** The name of each class's base class. */
    classes: new Map([...classes].map(([name, one]) => [name, baseOf(one)?.expression.text])),
    values: new Map(source.statements.flatMap(valueOf)),
    named: new Map([...named.keys()].map((name) => [name, parametersOf(name)])),
    declarations: declarationsOf(source),
  };
}

/** Returns [name, kind] for each function or constant that a statement declares. */
function valueOf(statement) {
  if (ts.isFunctionDeclaration(statement)) {
    return [[statement.name.text, 'call']];
  }
  return ts.isVariableStatement(statement)
    ? statement.declarationList.declarations.map(({ name }) => [name.text, 'constant'])
    : [];
}

const byName = (declaration) => [declaration.name.text, declaration];

/** Returns the text of each declaration by name, without comments. */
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
    // Skip the type namespace of `LRUCache`. tests/package/types/lru.ts checks its names.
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

/** Returns a branded interface that has only the type's name, type parameters and base types. */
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

/** Returns the `extends` clause as programs see it, with the nearest exported base class. */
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

/** Returns the public constructor signatures. An abstract class has none. */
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

/** Rewrites members so that all overloads of a method become one property. */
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

/** Rewrites the members of all types in `node`. In a class, `self` replaces the type `this`. */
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
