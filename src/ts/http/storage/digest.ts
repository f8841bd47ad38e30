/** Tells the files of a build from whatever else a host answers with 200. */

/** Whether a URL is that of a page: its name has no extension, or that of HTML. */
export const isPage = (url: string): boolean => /^(html?)?$/.test(extensionOf(url));

/** Returns the extension of the name in a URL, without the dot; `''` if it has none. */
export const extensionOf = (url: string): string => /^[^?]*\.(\w+)(\?|$)/.exec(url)?.[1] ?? '';

/** Returns bytes as text. */
export const textOf = (bytes: BufferSource): string => new TextDecoder().decode(bytes);

/**
 * Resolves with the `digest` of a file in a list: 8 hexadecimal digits. In scripts, styles and the
 * like, white space and comments do not count, because hosts remove and add them.
 */
export async function digestOf(url: string, bytes: BufferSource): Promise<string> {
  const bare = /js|css|svg/.test(extensionOf(url))
    ? new TextEncoder().encode(textOf(bytes).replace(/\/\*[^]{0,9999}?\*\/|^\/\/.*|\s/gm, ''))
    : bytes;
  const hash = new DataView(await crypto.subtle.digest('SHA-256', bare));
  return hash.getUint32(0).toString(16).padStart(8, '0');
}
