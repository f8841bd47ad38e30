/**
 * U+FFFF, which marks the keys that a cache makes for itself.
 *
 * It is made at run time, because bundlers turn an escape and `String.fromCharCode` into the
 * character itself. Chromium refuses an extension that has it, and a script without a charset
 * would read it as three other characters and use other keys.
 */
export const NONCHARACTER = /* @__PURE__ */ JSON.parse('"\\uFFFF"') as string;
