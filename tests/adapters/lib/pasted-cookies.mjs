/** The code that the guide of 0.6.0 told its readers to copy. It has to keep working. */

// A listed name also matches its variants, such as cart.sig, cart.0 and __Secure-cart.
const OWN = ['cart', 'lang'];

export function ownCookies(header = '') {
  const isOwn = (cookie) =>
    OWN.some((name) =>
      ['', '__Secure-', '__Host-'].some((prefix) => cookie.startsWith(prefix + name)),
    );
  return header
    .split(';')
    .map((cookie) => cookie.trim())
    .filter(isOwn)
    .join('; ');
}

// Node's request has the cookies twice, and some libraries read rawHeaders.
export function filterCookies({ headers, rawHeaders }) {
  headers.cookie = ownCookies(headers.cookie);
  if (headers.cookie === '') delete headers.cookie;
  let rest = headers.cookie ?? ''; // Of several Cookie headers, the first gets them all.
  for (let at = 0; at < rawHeaders.length; at += 2) {
    if (rawHeaders[at].toLowerCase() !== 'cookie') continue;
    rawHeaders[at + 1] = rest;
    rest = '';
  }
}
