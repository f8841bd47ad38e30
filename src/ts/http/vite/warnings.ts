/** Warnings and errors for patterns that are valid, but cannot do what they were written for. */

import { wrongType } from '../../base/errors.js';
import type { BuiltRoute } from '../worker/built-routes.js';
import { matcherOf } from '../worker/matchers.js';
import type { RouteCall } from '../rules/types.js';
import { extensionOf } from '../storage/precache-list.js';
import { readPatterns, type FilePattern, type Settings } from './options.js';
import { ORIGIN, PATTERN } from './routes.js';

/** The syntax of RegExps that is unlikely in a URL. `/logo.*` and `/$metadata` may be meant. */
const REGEXP_SYNTAX = /[/(]\.\*|\.\+|\][*+]|\(.*\|.*\)|^\/\^|\$\/?$|\/\[[.\w]+\](\/|$)/;
/** In a RegExp: the start of a group, an operator, or (captured) what matches a character. */
const TOKEN = /\((?:\?(?:<?[=!]|<\w+>|:))?|\{\d+,?\d*\}|[)|^$*+?]|(\\.|\[(?:\\.|[^\]])*\]|.)/g;
/** The syntax that `TOKEN` does not know. */
const RARE_SYNTAX = /\\[\dckpPux]|\(\?[^<=!:]|\/\w*v\w*$/;
/** A RegExp for a host alone. With a path, the host may be the site's own. */
const HOST = /^(:?\\\/\\\/([\w-]+\\\.)+\w+|(\\\.)?([\w-]+\\\.)+(com|net|org))(\\\/)?(\.\*)?$/;
/** Mistakes that show in the source of a RegExp, and what to say of them. */
const MISTAKES = [
  [/^\^\(\?!\\\/(?![?*{])/, 'rules out no path, because it sees the whole URL; write (?!.*\\/'],
  [/^(?!.*(%|xn--))[^[]*[^ -~]/, 'has a character that URLs escape; write it as in URL.href'],
] as const;
/** The source of a RegExp that ends after the host. */
const NO_PATH = /^\^?https?\??:\\\/\\\/([\w:-]|\\\.)+\$$/;
/** A URL whose host or port is not written as in `URL.href`. */
const ODD_HOST = /^https?:\/\/[^/*]*[A-Z%]|^(http:..[^/]*:80|https:..[^/]*:443)\//;
/** The extensions of the files that pages usually request with a destination. */
const EXTENSIONS: Readonly<Record<string, RegExp | undefined>> = {
  audio: /^(mp3|m4a|ogg|opus|wav|flac)$/,
  document: /^html$/,
  font: /^(woff2?|[ot]tf)$/,
  image: /^(png|jpe?g|gif|webp|avif|svg|ico)$/,
  script: /^m?js$/,
  style: /^css$/,
  video: /^(mp4|webm)$/,
};
const NO_START =
  'never matches at its ^, because a RegExp sees the whole URL, from https:// on; write a path ' +
  "as a string, such as '/api/*'";

/** Returns the patterns of `routes` and `appShell.except`, each with its option. */
const urlPatterns = ({ except, routes }: Settings): (readonly [string | RegExp, string])[] => [
  ...except.map((pattern) => [pattern, 'appShell.except'] as const),
  ...routes.map(({ match }) => [match, 'routes'] as const),
];

/** Throws if a pattern of `routes` or `appShell.except` can match no URL. */
export function checkUrlPatterns(settings: Settings): void {
  for (const [pattern, option] of urlPatterns(settings)) {
    const subject = `${showUrl(pattern)} in ${option}`;
    if (typeof pattern === 'string') {
      if (ODD_HOST.test(pattern)) {
        throw wrongType(
          `${subject} never matches; write the host in lower-case ASCII, and no default port`,
        );
      }
    } else if (!canStartUrl(pattern).includes(true)) {
      throw wrongType(`${subject} ${NO_START}`);
    } else if (NO_PATH.test(pattern.source)) {
      throw wrongType(`${subject} never matches, as URLs have a path; end it in \\/`);
    }
  }
}

/** Yields a warning for each pattern of `routes` and `appShell.except` that misses some URLs. */
export function* urlWarnings(settings: Settings): Generator<string> {
  for (const [pattern, option] of urlPatterns(settings)) {
    const subject = `${showUrl(pattern)} in ${option}`;
    if (typeof pattern !== 'string') {
      const mistake = MISTAKES.find(([syntax]) => syntax.test(pattern.source));
      if (canStartUrl(pattern).includes(false)) {
        yield `${subject} ${NO_START}`;
      } else if (mistake) {
        yield `${subject} ${mistake[1]}`;
      } else if (option === 'routes' && HOST.test(pattern.source)) {
        yield `${subject} matches no other origin; begin with ^https:\\/\\/ and the whole host`;
      }
    } else if (REGEXP_SYNTAX.test(pattern) || !PATTERN.test(pattern)) {
      yield (
        `${subject} is plain text but for * and :name; write a path without a query, such ` +
        "as '/api/*', a URL such as 'https://cdn.example/*', or a RegExp without quotes"
      );
    }
  }
}

/**
 * Returns for each alternative of a RegExp whether it can match a text that begins as a URL does;
 * true if unsure. It tries the scheme alone on a copy in which the end of the text may replace any
 * character, and in which lookarounds always hold.
 */
function canStartUrl(pattern: RegExp): boolean[] {
  let depth = 0;
  const copy = pattern.source.replace(TOKEN, (token, character?: string) => {
    depth += Number(token.startsWith('(')) - Number(token === ')');
    const operator = token === '|' && depth === 0 ? '\n' : token.replace(/.+[=!]/, '(?:|');
    return character ? `(?:${character}|$)` : operator;
  });
  const flags = pattern.flags.replace('y', '');
  const canStart = (source: string): boolean =>
    ['http://', 'https://'].some((start) => new RegExp(source, flags).test(start));
  return RARE_SYNTAX.test(String(pattern)) ? [true] : copy.split('\n').map(canStart);
}

/** Whether a route answers the GET requests for a URL, which is relative to `base`. */
export function hasRoute({ routes }: Settings, base: string, file: string): boolean {
  const url = new URL(file, rootOf(base));
  const call = { url, sameOrigin: url.origin === ORIGIN } as RouteCall;
  return routes.filter(isForGet).some((one) => isOfKind(one, file) && matcherOf(one.match)(call));
}

const isForGet = ({ method = 'GET' }: BuiltRoute): boolean => method === 'GET';

/** Whether the usual requests for a file have a destination that a route accepts. */
const isOfKind = ({ destinations }: BuiltRoute, file: string): boolean =>
  destinations?.some((one) => EXTENSIONS[one]?.test(extensionOf(file))) ?? true;

const rootOf = (base: string): URL => new URL(/^\/(?!\/)/.test(base) ? base : '/', ORIGIN);

/** Yields a warning for each route that is shadowed or lacks `base`, to which URLs are relative. */
export function* shadowWarnings(
  { routes }: Settings,
  base: string,
  { precached, excluded }: Record<'precached' | 'excluded', string[]>,
): Generator<string> {
  const root = rootOf(base);
  for (const route of routes.filter(isForGet)) {
    const { match } = route;
    const matches = matcherOf(match);
    const hasUrl = (file: string): boolean =>
      [file, file.replace(/(^|\/)index\.html$|\.html$/, '$1')]
        .map((one) => new URL(one, root))
        .some((url) => matches({ url, sameOrigin: url.origin === ORIGIN } as RouteCall));
    const isMatch = (file: string): boolean => isOfKind(route, file) && hasUrl(file);
    // If files were excluded for the route, those of other types are precached on purpose.
    const types = new Set(excluded.filter(isMatch).map(extensionOf));
    const files = precached.filter(
      (one) => (types.size === 0 || types.has(extensionOf(one))) && isMatch(one),
    );
    // A route for any path is meant for what the build lacks.
    if (files.length > 0 && !hasUrl('any') && !hasUrl('any/any')) {
      const more = files.length > 1 ? ` and ${files.length - 1} more` : '';
      yield (
        `the route ${showUrl(match)} does not get ${files[0]!}${more}, because precached files ` +
        'come first; name them in exclude, or narrow the route'
      );
    } else if (files.length === 0 && types.size === 0) {
      // A route outside of `base` is no mistake, unless files were excluded for it.
      const meant = excluded.find((one) => !one.includes('//') && isMatch(`/${one}`));
      if (meant !== undefined) {
        yield `the route ${showUrl(match)} misses ${meant}; begin its path with ${root.pathname}`;
      }
    }
  }
}

/**
 * Yields a warning for each of an option's patterns that misses the files it names. A pattern for
 * files that this build lacks is no mistake.
 */
export function* fileWarnings(
  option: string,
  patterns: readonly FilePattern[],
  names: readonly string[],
  { outDir, base }: Record<'outDir' | 'base', string>,
): Generator<string> {
  const matcher = (...given: FilePattern[]) => readPatterns(given, option);
  for (const given of patterns) {
    const subject = `${show(given)} in ${option}`;
    const pattern = typeof given === 'string' ? given.replace(/^!(?!\(|\.?[\\/]?$)/, '') : given;
    const isNamed = matcher(pattern);
    const isOther = matcher(...patterns.filter((o) => o !== given));
    const missed = names.filter((name) => !isOther(name));
    // The list is a union, so the other patterns of a `!` make sense on one side of it only.
    const isMisread =
      option === 'exclude'
        ? !missed.some(isNamed)
        : names.some((name) => isOther(name) && !isNamed(name));
    if (pattern !== given && isMisread) {
      yield (
        `${subject} takes nothing from the list, but adds all other files; use include and ` +
        'exclude without !'
      );
    } else if (names.some(isNamed)) {
      continue;
    } else if (typeof pattern === 'string') {
      const globs = [pattern, respelled(pattern, names)].flatMap((o) =>
        corrections(o, outDir, base),
      );
      const meant = globs.find((one) => missed.some(matcher(one)));
      if (meant !== undefined) {
        yield `${subject} names no file; write '${pattern === given ? '' : '!'}${meant}'`;
      }
    } else {
      const top = outDir.split(/[\\/]/).pop()!;
      const meant = missed.find((name) =>
        [`/${name}`, base + name, `${top}/${name}`, name.replace(/\/[^/]*$/, '')].some(isNamed),
      );
      if (meant !== undefined) {
        yield `${subject} names no file; write it for paths such as '${meant}'`;
      }
    }
  }
}

/** Returns the glob for a RegExp in quotes, a bare extension, or names in the wrong case. */
function respelled(glob: string, names: readonly string[]): string {
  const parts = new Map(names.flatMap((one) => one.split('/')).map((o) => [o.toLowerCase(), o]));
  return (/^\^|\$$/.test(glob) ? glob.replace(/^\^|\\|\$$/g, '') : glob)
    .replace(/^\.\w+$/, '**/*$&')
    .replace(/[^/]+/g, (part) => parts.get(part.toLowerCase()) ?? part);
}

/** Returns what a glob would mean as a folder, at any depth, or from outside of `outDir`. */
function corrections(glob: string, outDir: string, base: string): string[] {
  const partsOf = (text: string): string[] => text.split(/[\\/]/).filter((o) => !/^\.?$/.test(o));
  const parts = partsOf(glob.replace(/(\w)\/\.?\*$/, '$1/**'));
  return parts.flatMap((part, at) => {
    const head = parts.slice(0, at).join('/');
    const rest = parts.slice(at).join('/');
    // Frameworks copy the files of these two folders into the build.
    const roots = [outDir, base, ...(part.startsWith('*') ? [] : ['public', 'static'])];
    const isRoot = roots.some((root) => `/${partsOf(root).join('/')}`.endsWith(`/${head}`));
    const isMeant = at === 0 || (isRoot && rest !== '**');
    return isMeant ? [rest, `${rest}/**`, `**/${rest}`, `**/${rest}/**`] : [];
  });
}

/** Shows a pattern for URLs without the user part and the query, which may hold secrets. */
const showUrl = (pattern: string | RegExp): string =>
  show(pattern)
    .replace(/(\/\\?\/)[^/]*@/g, '$1…@')
    .replace(typeof pattern === 'string' ? /(\?).+(')/ : /(\\\?|\[&?\?&?\]).+(\/)/, '$1…$2');

const show = (pattern: string | RegExp): string =>
  typeof pattern === 'string' ? `'${pattern}'` : String(pattern);
