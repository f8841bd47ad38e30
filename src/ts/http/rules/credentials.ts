/** Identifies the user of a request by its credentials. */

/**
 * Resolves with a hash of `Authorization` and `Cookie`, or `''` without both. It is SHA-256,
 * because whoever finds credentials with the same hash would get the responses of another user.
 */
export async function credentialsOf(headers: Headers): Promise<string> {
  // Browsers add cookies later, where scripts cannot read them.
  const said = JSON.stringify([headers.get('authorization'), headers.get('cookie')]);
  if (said === '[null,null]') {
    return '';
  }
  // Pages without TLS have no `subtle`, but they store responses only in memory.
  const { subtle } = crypto as Partial<Crypto>;
  const hash = await subtle?.digest('SHA-256', new TextEncoder().encode(said));
  return hash === undefined ? said : btoa(String.fromCharCode(...new Uint8Array(hash)));
}
