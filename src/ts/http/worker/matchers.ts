/** Matches requests against a path, URL or `RegExp`. */

import type { RouteCall, RouteMatch } from '../rules/types.js';

/**
 * Returns a function that tells whether a request matches; with its parameters, if there are any.
 */
export function matcherOf(match: RouteMatch): (call: RouteCall) => unknown {
  if (typeof match === 'function') {
    return match;
  }
  if (typeof match !== 'string') {
    // Flags `g` and `y` would make the result depend on earlier calls.
    const pattern = new RegExp(match.source, match.flags.replace(/[gy]/g, ''));
    return ({ url, sameOrigin }) => {
      const found = pattern.exec(url.href);
      const isMatch = found !== null && (sameOrigin || found.index === 0);
      return isMatch && (found.length === 1 || Object.assign(found.slice(1), found.groups));
    };
  }
  const names: string[] = [];
  const text = match
    .replace(/[.+?^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '.*')
    .replace(/\/:([a-z_]\w*)/gi, (_, name: string) => {
      names.push(name);
      return '/([^/?]+)';
    });
  const pattern = new RegExp(`^${text}$`);
  const test = (part: string): unknown => {
    const found = pattern.exec(part);
    const pairs = found && names.map((name, at) => [name, decode(found[at + 1]!)]);
    return pairs !== null && (pairs.length === 0 || Object.fromEntries(pairs));
  };
  return match.startsWith('/')
    ? ({ url, sameOrigin }) => sameOrigin && test(url.pathname)
    : ({ url }) => test(url.href.slice(0, url.href.length - url.hash.length));
}

/** Returns a part of a URL without its escapes, or as it is if they are invalid. */
export function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}
