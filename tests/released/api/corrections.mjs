/** Intentional differences from releases that break no working program, each with its reason. */

/**
 * Wrong results of 0.1.0 that have been fixed, and that no program can rely on. Each has its own
 * program in programs/, which asserts the correct result and so must fail with that release.
 *
 * `{ program: 'persist-typed-arrays', reason: 'typed arrays came back as ...' }`
 */
export const CORRECTIONS = [
  {
    program: 'cache-instances',
    reason: "of a method that was wrapped on its class, all instances got the first one's results",
  },
  {
    program: 'cache-key-prefix',
    reason: 'with key, keyPrefix was ignored: two functions gave each other their results',
  },
  {
    program: 'cache-mapped',
    reason: 'the index that map adds was the default of a miss, a TTL, or a part of a key',
  },
  {
    program: 'cache-shared-loads',
    reason: 'with clone, callers who shared a load had one value, and saw each other change it',
  },
  {
    program: 'persist-server',
    reason:
      'where pages are rendered there is no IndexedDB, and the cache complained of each write',
  },
];

/**
 * Result types that have become wider, but only for programs that use a new feature. An example is
 * a removal reason that only a new option causes. `sentence` is the message of
 * declarations.test.mjs. That test accepts no other kind of exception: a removal or a narrowing is
 * always a breaking change.
 */
export const WIDENED = [
  {
    sentence:
      'tidecache, tidecache/slim: `cacheErrors` of type LoadOptions can be false now: a program ' +
      'that counts on Duration | ((error: unknown) => false | Duration) | undefined no longer works',
    reason: 'an option that programs give: it is false only where they say so',
  },
  {
    sentence:
      'tidecache, tidecache/slim: `cacheErrors` of type WrapOptions can be false now: a program ' +
      'that counts on Duration | ((error: unknown) => false | Duration) | undefined no longer works',
    reason: 'an option that programs give: it is false only where they say so',
  },
  {
    sentence:
      'tidecache, tidecache/slim: `ttl` of type WrapOptions can be (value: R) => Duration | Date | ' +
      'undefined now: a program that counts on Duration | undefined no longer works',
    reason: 'an option that programs give: it is a function only where they say so',
  },
];
