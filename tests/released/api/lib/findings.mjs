/** Formats a difference between two versions as a message: a breaking change or an addition. */

const loss = {
  kind: 'a program that gives one where the other is wanted no longer works',
  call: 'a program that calls it no longer works',
  class: 'a program that uses it no longer works',
  constant: 'a program that reads it no longer works',
  constructor: 'a program that calls it no longer works',
  option: 'a program that gives it no longer works',
  parameter: 'a program that gives it no longer works',
  argument: 'a callback that reads it finds nothing',
  property: 'a program that reads it finds nothing',
  type: 'a program in TypeScript that names it no longer compiles',
  hook: 'a subclass that overrides it is not asked any more',
};

/** Returns the message for a breaking change, which says which programs it breaks. */
export function asBreak({ kind, what, label, was, is, lost, type }) {
  switch (kind) {
    case 'gone':
      return `${label} is gone: ${loss[what]}`;
    case 'narrower':
      return `${label} takes no ${lost || was} any more: a program that gives one no longer works`;
    case 'wider':
      return `${label} can be ${lost || is} now: a program that counts on ${was} no longer works`;
    case 'changed':
      return `${label} is ${is} now: a program that uses it as ${was} no longer works`;
    case 'required':
      return `${label} must be given now: a program that leaves it out no longer works`;
    case 'fixed':
      return `${label} can no longer be assigned: a program that does so no longer works`;
    default:
      return `${label} has other type parameters (${type}): a program that names them breaks`;
  }
}

/**
 * Returns the line for an addition. Its finding is from the reverse comparison, new against old.
 */
export function asAddition({ kind, label, was, lost, type }) {
  switch (kind) {
    case 'gone':
      return type ? `${label}: ${type}` : label;
    case 'narrower':
      return `${label} also takes ${lost || was}`;
    case 'wider':
      return `${label} is only ${was}`;
    case 'changed':
      return `${label} is ${was}`;
    case 'required':
      return `${label} may be left out`;
    case 'fixed':
      return `${label} can be assigned`;
    default:
      return `${label} has other type parameters (${type})`;
  }
}
