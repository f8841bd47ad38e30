/** The assertions that examples import. They are not in examples.mjs, which loads TypeScript. */
import { isDeepStrictEqual, inspect } from 'node:util';

/** Throws unless `said` evaluates to `value`, or equals it as Node prints it. */
export function expectValue(value, said) {
  const printed = inspect(value, { breakLength: Infinity });
  if (printed !== said && !reads(said, value)) {
    throw new Error(`it gives ${printed}, and the text says ${said}`);
  }
}

/** Whether `said`, an expression from our own documentation, evaluates to `value`. */
function reads(said, value) {
  try {
    return isDeepStrictEqual(value, new Function(`return (${said});`)());
  } catch {
    return false;
  }
}

/** Throws unless `run` rejects with an error that has the name or code in `said`. */
export async function expectThrow(run, said) {
  const wanted = said.replace('throws ', '').trim();
  const error = await run().then(
    () => undefined,
    (thrown) => thrown,
  );
  if (error === undefined) throw new Error(`it throws nothing, and the text says ${wanted}`);
  if (![error.name, error.code, `${error.name} ${error.code}`].includes(wanted)) {
    throw new Error(`it throws ${error.name} ${error.code}, and the text says ${wanted}`);
  }
}
