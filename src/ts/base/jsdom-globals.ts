/**
 * Replacements for globals that a test environment may hide: Jest's jsdom has no `TextEncoder`,
 * `TextDecoder` and `structuredClone`, but Node's own modules have them.
 *
 * No file imports this one. The build puts it in the place of these globals (xtask/js/build.mjs).
 */

type Hidden = 'structuredClone' | 'TextDecoder' | 'TextEncoder';

interface V8 {
  serialize(value: unknown): object;
  deserialize(bytes: object): unknown;
}

const scope = globalThis as Partial<Pick<typeof globalThis, Hidden>> & {
  readonly process?: { getBuiltinModule?(name: string): unknown };
};

const builtin = (name: string): unknown => scope.process?.getBuiltinModule?.(name);

const coders = /* @__PURE__ */ ((): unknown =>
  scope.TextDecoder ? scope : (builtin('util') ?? scope))() as typeof globalThis;

export const TextDecoder = /* @__PURE__ */ (() => coders.TextDecoder)();
export const TextEncoder = /* @__PURE__ */ (() => coders.TextEncoder)();

export function structuredClone(value: unknown): unknown {
  const { structuredClone: clone = viaV8 } = scope;
  return clone(value);
}

function viaV8(value: unknown): unknown {
  const { serialize, deserialize } = builtin('v8') as V8;
  return deserialize(serialize(value));
}
