/**
 * Returns a token without surrounding white space, such as the line end of a file; `undefined` if
 * it cannot stand in a header. Then no token is sent and the server reports that it is missing,
 * whereas the error of the platform might show the token.
 */
export function plainToken(token: unknown): string | undefined {
  const text = typeof token === 'string' ? token.trim() : '';
  return /^[\x21-\x7e]+$/.test(text) ? text : undefined;
}
