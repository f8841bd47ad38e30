/**
 * Finds the options of each function and method in a declaration file. An option is an optional
 * member of an object parameter.
 */
import { createRequire } from 'node:module';

const ts = createRequire(import.meta.url)('typescript');

/** Loads only the built-in types that derive options from other options, such as `Omit`. */
const COMPILER_OPTIONS = { lib: ['lib.es5.d.ts'], types: [], strict: true };

const has = ({ flags }, flag) => (flags & flag) !== 0;

/** Returns the options of a file: `Map { 'TTLCache.set' => ['ttl', 'tags', …] }`. */
export function declaredOptions(file) {
  const program = ts.createProgram([file], COMPILER_OPTIONS);
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(file);
  const found = new Map();

  const optionsOf = (type) =>
    (type.isUnion() ? type.types : [type])
      .filter((one) => one.getCallSignatures().length === 0)
      .flatMap((one) => checker.getPropertiesOfType(one))
      .filter((member) => has(member, ts.SymbolFlags.Optional))
      .filter(({ declarations }) => declarations?.[0].getSourceFile() === source)
      .map((member) => member.name);

  const visit = (name, signatures) => {
    const parameters = signatures.flatMap((signature) => signature.parameters);
    const types = parameters.map((one) => checker.getTypeOfSymbolAtLocation(one, source));
    const names = new Set(types.flatMap(optionsOf));
    if (names.size !== 0) {
      found.set(name, [...names]);
    }
  };

  const exports = checker.getExportsOfModule(checker.getSymbolAtLocation(source));
  const symbols = exports.map((one) =>
    has(one, ts.SymbolFlags.Alias) ? checker.getAliasedSymbol(one) : one,
  );
  const visitMembers = (symbol) => {
    for (const member of checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol))) {
      const type = checker.getTypeOfSymbolAtLocation(member, source).getNonNullableType();
      // An inherited member is listed under its base class, unless that is not exported.
      const owner = symbols.find((one) => one === member.parent) ?? symbol;
      visit(`${owner.name}.${member.name}`, type.getCallSignatures());
    }
  };
  // Protected constructors are skipped, since applications cannot call them.
  const isOpen = ({ declaration }) =>
    (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Protected) === 0;
  for (const symbol of symbols) {
    const type = checker.getTypeOfSymbolAtLocation(symbol, source);
    const constructors = type.getConstructSignatures().filter(isOpen);
    visit(symbol.name, [...type.getCallSignatures(), ...constructors]);
    if (has(symbol, ts.SymbolFlags.Class) || has(symbol, ts.SymbolFlags.Interface)) {
      visitMembers(symbol);
    }
  }
  return found;
}
