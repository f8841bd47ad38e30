/** Bytes that come or go in pieces. */

/** Returns pieces as one array; a single piece as it is. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) {
    return parts[0]!;
  }
  const joined = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

/** Joins all chunks that `next` gives; `undefined` if they have more than `bytesMax` bytes. */
export async function joinChunks(
  next: () => Promise<Uint8Array | undefined>,
  bytesMax: number,
): Promise<Uint8Array | undefined> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for (let chunk = await next(); chunk !== undefined; chunk = await next()) {
    length += chunk.length;
    if (length > bytesMax) {
      return undefined;
    }
    chunks.push(chunk);
  }
  return joinBytes(chunks);
}

/** Returns a body; `undefined` if it has more than `bytesMax` bytes, of which no more is read. */
export async function readBody(
  { body }: Request | Response,
  bytesMax: number,
): Promise<Uint8Array | undefined> {
  const reader = body?.getReader();
  try {
    return await joinChunks(async () => (await reader?.read())?.value, bytesMax);
  } finally {
    reader?.cancel().catch(() => undefined);
  }
}

/** Returns bytes as hexadecimal digits. */
export function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
