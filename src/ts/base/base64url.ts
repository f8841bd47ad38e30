/** Returns the UTF-8 of a text in Base64 with the characters of URLs, without padding. */
export function base64url(text: string): string {
  // ASCII is its own UTF-8.
  const letters = /^[ -~]*$/.test(text)
    ? text
    : Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
  return btoa(letters).replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '');
}
