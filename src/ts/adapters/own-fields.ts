/**
 * Separates response fields that middleware sets for one request from those of the handler. The
 * former, such as session cookies, request ids, rate limits and CORS headers, are not stored.
 */

/** Fields that concern caching or the body. They are stored, whoever has set them. */
const OF_THE_RESPONSE =
  /control$|^content-|^cache-|^(age|date|etag|expires|last-modified|location|vary)$/;

/**
 * Removes fields from `headers` that were set before or after the handler. `before` and `after` are
 * the fields at these times.
 */
export function dropOwn(headers: Headers, before: Headers, after: Headers): void {
  for (const name of namesOf(headers)) {
    const value = after.get(name);
    if (OF_THE_RESPONSE.test(name)) {
      continue;
    }
    if (value === null || before.get(name) === value) {
      headers.delete(name);
    } else {
      headers.set(name, value);
    }
  }
  headers.delete('set-cookie');
  const earlier = before.getSetCookie();
  for (const cookie of after.getSetCookie().filter((one) => !earlier.includes(one))) {
    headers.append('set-cookie', cookie);
  }
}

/** Returns the names of all fields. It is a copy, so fields may be removed during an iteration. */
export function namesOf(headers: Headers): ReadonlySet<string> {
  const names = new Set<string>();
  headers.forEach((_, name) => names.add(name));
  return names;
}
