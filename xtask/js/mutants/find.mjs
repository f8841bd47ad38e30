/** Finds the mutants of src/ts: small code changes that should make a test fail. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import ts from 'typescript';

/** The code that runs in tests/js and in the tests of the route and response caches. */
const COVERED = /^(local|base|http(?!\/vite|\/register)|adapters(?!\/stores)|cluster\/client)\//;
const DECLARATIONS = /\.d(\.wasm)?\.ts$/;
const Kind = ts.SyntaxKind;
const BOUNDARIES = { '<': 'below', '<=': 'atMost', '>': 'above', '>=': 'atLeast' };
const AND_OR = { [Kind.AmpersandAmpersandToken]: 'true', [Kind.BarBarToken]: 'false' };

const bare = (node) => (ts.isParenthesizedExpression(node) ? bare(node.expression) : node);
const operatorOf = (node) => (ts.isBinaryExpression(node) ? node.operatorToken.kind : undefined);

function functionOf(node) {
  for (let at = node.parent; at !== undefined; at = at.parent) {
    if (ts.isConstructorDeclaration(at)) return 'constructor';
    if (ts.isFunctionLike(at) && at.name !== undefined) return at.name.getText();
  }
  return '';
}

/**
 * Calls `found(node, wrapper, change)` for each mutant; `wrapper` names its function in switch.js.
 * Outer nodes come before inner ones.
 */
function visit(node, found) {
  const { parent } = node;
  const isCondition =
    parent !== undefined &&
    ((ts.isIfStatement(parent) && parent.expression === node) ||
      (ts.isConditionalExpression(parent) && parent.condition === node));
  if (isCondition) {
    found(node, 'true', 'force true');
    found(node, 'false', 'force false');
  }
  // An operand is dropped by giving it the value that leaves the decision to the other.
  const neutral = parent && AND_OR[operatorOf(parent)];
  if (neutral && node !== parent.operatorToken && operatorOf(bare(node)) !== operatorOf(parent)) {
    // In `a && b`, `b` is also the result and need not be a boolean, so replace any value.
    const isResult = neutral === 'true' && node === parent.right;
    found(node, isResult ? 'justTrue' : neutral, 'drop operand');
  }
  if (ts.isBinaryExpression(node) && node.operatorToken.getText() in BOUNDARIES) {
    found(node, BOUNDARIES[node.operatorToken.getText()], 'boundary');
  }
  if (parent !== undefined && ts.isExpressionStatement(parent)) {
    const inner = ts.isAwaitExpression(node) || ts.isVoidExpression(node) ? node.expression : node;
    if (ts.isCallExpression(inner) && inner.expression.kind !== Kind.SuperKeyword) {
      found(node, 'skip', 'delete call');
    }
  }
  if (parent && ts.isAwaitExpression(parent) && ts.isExpressionStatement(parent.parent)) {
    found(node, 'unawaited', 'delete await');
  }
  ts.forEachChild(node, (child) => visit(child, found));
}

/** Returns all mutants. A mutant's `key` has no line number, so it survives most edits. */
export function findMutants(root) {
  const mutants = [];
  const names = readdirSync(path.join(root, 'src/ts'), { recursive: true });
  for (const file of names.map((name) => name.replaceAll(path.sep, '/')).sort()) {
    if (!COVERED.test(file) || !file.endsWith('.ts') || DECLARATIONS.test(file)) continue;
    const text = readFileSync(path.join(root, 'src/ts', file), 'utf8');
    const source = ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true);
    const counts = new Map();
    visit(source, (node, wrapper, change) => {
      const [start, end] = [node.getStart(), node.end];
      const code = node.getText().replace(/\s+/g, ' ').slice(0, 100);
      const name = [file, functionOf(node), change, code].join(' | ');
      counts.set(name, (counts.get(name) ?? 0) + 1);
      mutants.push({
        id: mutants.length,
        key: `${name} | ${counts.get(name)}`,
        file,
        line: source.getLineAndCharacterOfPosition(start).line + 1,
        change,
        code,
        wrapper,
        start,
        end,
        ...(change === 'boundary' && {
          sign: [node.operatorToken.getStart(), node.operatorToken.end],
        }),
      });
    });
  }
  return mutants;
}

/** Returns the mutant with this key, even if its file or its function has been renamed. */
export function findAgain(mutants, key) {
  const without = (text, part) => text.split(' | ').toSpliced(part, 1).join(' | ');
  const only = (part) => {
    const like = mutants.filter((mutant) => without(mutant.key, part) === without(key, part));
    return like.length === 1 ? like[0] : undefined;
  };
  return mutants.find((mutant) => mutant.key === key) ?? only(0) ?? only(1);
}
