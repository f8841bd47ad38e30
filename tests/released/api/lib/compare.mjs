/**
 * Compares the declarations of two versions, as seen by a program that was written for the first.
 *
 * Inputs (parameters, options, results of callbacks) may become wider. Outputs (results,
 * properties, arguments of callbacks) may become narrower. Nothing may be removed. The type checker
 * decides assignability. That alone misses a removed option, since no type forbids passing it. So
 * the types are also walked recursively, which finds the innermost incompatible part.
 */
import { ts } from './typescript.mjs';

const { TypeFlags } = ts;

/** Reverses the direction of a type: programs either `give` it (input) or `get` it (output). */
const flip = (use) => (use === 'give' ? 'get' : 'give');

export class Walk {
  findings = [];
  /** Types that are incompatible although they print the same, because of some nested type. */
  unexplained = [];
  #checker;
  #named;
  #isLibrary;
  #seen = new Map();

  /** `named(name)` returns both versions of the type `name`, with the same type parameters. */
  constructor({ checker, named, isLibrary }) {
    this.#checker = checker;
    this.#named = named;
    this.#isLibrary = isLibrary;
  }

  /** Whether the named type has been visited. */
  hasSeen(name) {
    return this.#seen.has(`${name} give`) || this.#seen.has(`${name} get`);
  }

  /** Whether a type is a union of literals. */
  isList(name) {
    const [was] = this.#named(name) ?? [];
    return was !== undefined && partsOf(was).every((part) => part.flags & TypeFlags.Literal);
  }

  /** Compares a named type, once for each direction. Returns whether it found a difference. */
  visitNamed(name, at) {
    const id = `${name} ${at.use}`;
    const types = this.#named(name);
    if (types === undefined) {
      return false;
    }
    if (!this.#seen.has(id)) {
      // Recursive visits of this type stop here. The outer visit reports any difference.
      this.#seen.set(id, true);
      this.#seen.set(id, this.#visitTypes(...types, { ...at, blame: true }));
    }
    return this.#seen.get(id);
  }

  /** Compares two types. Returns whether it found a difference. */
  visit(was, is, at) {
    if (was === is || is.flags & (TypeFlags.Any | TypeFlags.TypeParameter)) {
      return false;
    }
    const name = this.#nameOf(was);
    if (name !== undefined && name === this.#nameOf(is)) {
      if (was.getProperty(`this is ${name}`) !== undefined) {
        return false;
      }
      if (this.#named(name) !== undefined) {
        return this.visitNamed(name, at);
      }
    }
    return this.#visitTypes(was, is, at);
  }

  #visitTypes(was, is, at) {
    const blame = at.blame && !this.#fits(was, is, at.use);
    let found = false;
    for (const [one, other] of this.#partners(was, is, at.use)) {
      const isWhole = one === was && other === is;
      const inner = { ...at, blame };
      found = (isWhole ? this.#visitObject : this.visit).call(this, one, other, inner) || found;
    }
    if (!blame || found) {
      return found;
    }
    const [before, now] = [was, is].map((type) => this.text(type));
    const isCall = was.getCallSignatures().length > 0;
    const kind = isCall ? 'changed' : { give: 'narrower', get: 'wider' }[at.use];
    const finding = { kind, ...at, was: before, is: now, lost: this.#lost(was, is, at.use) };
    const { InTypeAlias } = ts.TypeFormatFlags;
    if (this.text(was, InTypeAlias) === this.text(is, InTypeAlias)) {
      this.unexplained.push(finding);
      return false;
    }
    return this.#find(finding);
  }

  #find(finding) {
    this.findings.push(finding);
    return true;
  }

  /** Whether `is` is compatible with `was` in the direction `use`. */
  #fits(was, is, use) {
    const [from, to] = use === 'give' ? [was, is] : [is, was];
    return this.#checker.isTypeAssignableTo(from, to);
  }

  text(type, more = 0) {
    const flags = more | ts.TypeFormatFlags.NoTruncation | ts.TypeFormatFlags.UseFullyQualifiedType;
    return this.#checker
      .typeToString(type, undefined, flags)
      .replaceAll(/import\("[^"]*"\)\./g, '');
  }

  /** Returns the incompatible members of a union: inputs no longer accepted, or new outputs. */
  #lost(was, is, use) {
    const [from, to] = use === 'give' ? [was, is] : [is, was];
    const lost = partsOf(from).filter((part) => !this.#checker.isTypeAssignableTo(part, to));
    const texts = lost.map((part) => {
      const isPattern = (part.flags & TypeFlags.TemplateLiteral) !== 0;
      return isPattern ? `text such as ${this.text(part)}` : this.text(part);
    });
    const isBoolean = texts.includes('true') && texts.includes('false');
    const patterns = texts.filter((text) => text.startsWith('text such as'));
    const shown = texts.filter((text) => {
      return !(isBoolean && /^(true|false)$/.test(text)) && !patterns.slice(1).includes(text);
    });
    return [...(isBoolean ? ['boolean'] : []), ...shown].slice(0, 8).join(' or ');
  }

  #nameOf(type) {
    const symbol = type.aliasSymbol ?? type.symbol;
    return symbol && !this.#isLibrary(symbol) && !symbol.name.startsWith('__')
      ? symbol.name
      : undefined;
  }

  /** Pairs each object type in `was` with its counterpart in `is`. Both may be unions. */
  #partners(was, is, use) {
    const isObject = (type) => type.flags & (TypeFlags.Object | TypeFlags.Intersection);
    const [ones, others] = [was, is].map((type) => partsOf(type).filter(isObject));
    const nameOf = (type) => this.#nameOf(type) ?? type.target?.symbol?.name;
    return ones.flatMap((one, index) => {
      const name = nameOf(one);
      const position = ones.length === others.length ? others[index] : undefined;
      const partner =
        others.find((other) => name !== undefined && nameOf(other) === name) ??
        others.find((other) => this.#fits(one, other, use)) ??
        position;
      return partner === undefined ? [] : [[one, partner]];
    });
  }

  #visitObject(was, is, at) {
    if (was.target !== undefined && was.target === is.target) {
      const [before, now] = [was, is].map((type) => this.#checker.getTypeArguments(type));
      return some(before, (type, index) => this.visit(type, now[index], at));
    }
    if (was.symbol !== undefined && this.#isLibrary(was.symbol) && !was.aliasSymbol) {
      return false;
    }
    const calls = this.#visitSignatures(was, is, at, ts.SignatureKind.Call);
    const constructors = this.#visitSignatures(was, is, at, ts.SignatureKind.Construct);
    const required = at.use === 'give' && at.blame && this.#visitRequired(was, is, at);
    const properties = this.#checker
      .getPropertiesOfType(was)
      .filter((property) => !this.#isLibrary(property) && !at.isInherited?.(property));
    return (
      some(properties, (property) => this.#visitProperty(property, is, at)) ||
      calls ||
      constructors ||
      required
    );
  }

  /** Finds new required options, which programs written for `was` do not pass. */
  #visitRequired(was, is, at) {
    const isNew = (property) =>
      !(property.flags & ts.SymbolFlags.Optional) && this.#propertyOf(was, property) === undefined;
    const added = this.#checker
      .getPropertiesOfType(is)
      .filter((property) => isNew(property) && !this.#isLibrary(property));
    return some(added, (property) => {
      return this.#find({ kind: 'required', label: this.#labelOf(property, at) });
    });
  }

  #visitProperty(property, is, at) {
    const label = this.#labelOf(property, at);
    const type = this.#checker.getTypeOfSymbol(property);
    const other = this.#propertyOf(is, property);
    const isCall = type.getCallSignatures().length > 0;
    if (other === undefined) {
      if (is.flags & TypeFlags.NonPrimitive || is.getStringIndexType() !== undefined) {
        return false;
      }
      const kinds = { give: 'option', get: isCall ? 'call' : 'property' };
      const what = at.what ?? kinds[at.use];
      return this.#find({ kind: 'gone', what, label, type: this.text(type) });
    }
    const inner = { label, use: at.use, blame: at.blame, caller: label };
    const isOptional = ({ flags }) => (flags & ts.SymbolFlags.Optional) !== 0;
    const isRequired = at.use === 'give' && isOptional(property) && !isOptional(other);
    if (isRequired && at.blame) {
      return this.#find({ kind: 'required', label });
    }
    const isFixed = (symbol) =>
      (ts.getCombinedModifierFlags(symbol.declarations?.[0]) & ts.ModifierFlags.Readonly) !== 0;
    const canAssign = at.owner !== undefined && !isCall && !isFixed(property);
    if (canAssign && isFixed(other)) {
      return this.#find({ kind: 'fixed', label });
    }
    const otherType = this.#checker.getTypeOfSymbol(other);
    const assigned =
      canAssign && this.visit(type, otherType, { ...inner, use: 'give', blame: true });
    return this.visit(type, otherType, inner) || assigned;
  }

  /** Finds a property by name. Unlike `getPropertyOfType`, this also works for symbol names. */
  #propertyOf(type, { escapedName }) {
    const properties = this.#checker.getPropertiesOfType(type);
    return properties.find((property) => property.escapedName === escapedName);
  }

  #labelOf(property, at) {
    const name = property.name.replace(/^__@(\w+)@\d+$/, '[Symbol.$1]');
    const type = this.#checker.getTypeOfSymbol(property);
    const [first] = type.getCallSignatures();
    const call = first === undefined ? '' : `(${namesOf(first).join(', ')})`;
    if (at.owner !== undefined) {
      return name.startsWith('[') ? `${at.owner}${name}${call}` : `${at.owner}.${name}${call}`;
    }
    return at.use === 'give' ? `option \`${name}\` of ${at.caller}` : `\`${name}\` of ${at.label}`;
  }

  #visitSignatures(was, is, at, kind) {
    const [before, now] = [was, is].map((type) => this.#checker.getSignaturesOfType(type, kind));
    if (before.length > 0 && now.length === 0) {
      const gone = kind === ts.SignatureKind.Construct && at.owner !== undefined;
      return gone && this.#find({ kind: 'gone', what: 'constructor', label: `new ${at.owner}()` });
    }
    const caller =
      kind === ts.SignatureKind.Construct
        ? `new ${at.owner ?? `(${at.label})`}()`
        : (at.caller ?? at.label).replace(/\([^()]*\)$/, '()');
    return some(before, (signature, index) => {
      const partner = this.#closest(signature, now, before.length === now.length ? index : 0, at);
      return this.#visitSignature(signature, partner, { ...at, owner: undefined, caller });
    });
  }

  /** Returns the overload that accepts the most parameters of `signature`. */
  #closest(signature, candidates, preferred, { use }) {
    const score = (candidate) =>
      signature.parameters.filter((parameter, index) => {
        const other = candidate.parameters[index];
        const types = [parameter, other].map((one) => one && this.#checker.getTypeOfSymbol(one));
        const takesAll = other !== undefined && types[1].flags & TypeFlags.TypeParameter;
        return other !== undefined && (takesAll || this.#fits(...types, flip(use)));
      }).length;
    const best = Math.max(...candidates.map(score));
    return score(candidates[preferred]) === best
      ? candidates[preferred]
      : candidates.find((candidate) => score(candidate) === best);
  }

  #visitSignature(was, is, at) {
    const use = flip(at.use);
    const word = use === 'give' ? 'parameter' : 'argument';
    const labelOf = (name) => `${word} \`${name}\` of ${at.caller}`;
    const parameters = some(was.parameters, (parameter, index) => {
      const others = { same: is.parameters[index], rest: restOf(is) };
      const inner = { ...at, use, what: word, label: labelOf(parameter.name) };
      return this.#visitParameter(parameter, restOf(was) === parameter, others, inner);
    });
    const added = is.parameters.slice(was.parameters.length).filter((one) => !isOptional(one));
    const required = some(use === 'give' && at.blame ? added : [], ({ name }) =>
      this.#find({ kind: 'required', label: labelOf(name) }),
    );
    const label = at.use === 'get' ? `the result of ${at.caller}` : `what ${at.caller} returns`;
    const [result, now] = [was, is].map((signature) => signature.getReturnType());
    return this.visit(result, now, { ...at, label }) || parameters || required;
  }

  /** Compares a parameter with the one at the same position, or with the rest parameter. */
  #visitParameter(parameter, isRest, { same, rest }, { what, ...at }) {
    const type = this.#checker.getTypeOfSymbol(parameter);
    const other = isRest ? rest : (same ?? rest);
    if (other === undefined) {
      return this.#find({ kind: 'gone', what, label: at.label, type: this.text(type) });
    }
    if (at.use === 'give' && at.blame && isOptional(parameter) && !isOptional(other)) {
      return this.#find({ kind: 'required', label: at.label });
    }
    // A rest parameter has an array type, so skip it. The check of the whole function covers it.
    const isListed = other === rest && !isRest;
    return !isListed && this.visit(type, this.#checker.getTypeOfSymbol(other), at);
  }
}

/** Like `Array.prototype.some`, but calls `test` for every item. */
function some(list, test) {
  return list.map(test).includes(true);
}

function partsOf(type) {
  return type.isUnion() ? type.types : [type];
}

function namesOf(signature) {
  return signature.parameters.map(({ name }) => name);
}

function isOptional({ valueDeclaration: declaration }) {
  return Boolean(declaration?.questionToken ?? declaration?.dotDotDotToken);
}

function restOf(signature) {
  const last = signature.parameters.at(-1);
  return last?.valueDeclaration?.dotDotDotToken && last;
}
