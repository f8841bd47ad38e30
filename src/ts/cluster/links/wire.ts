/** What clients, nodes and gateways share to move frames: constants, bytes, sockets and ports. */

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

/** The two interfaces by which ports are listened to. */
export interface ListenablePort {
  addEventListener?(name: string, listener: (event: { readonly data?: unknown }) => void): void;
  removeEventListener?(name: string, listener: (event: { readonly data?: unknown }) => void): void;
  on?(name: string, listener: (data: unknown) => void): void;
  off?(name: string, listener: (data: unknown) => void): void;
  start?(): void;
}

/** Events after which no messages come: of ports, and of Node's workers. */
const ENDS = ['close', 'exit', 'messageerror'];

/** Listens to a port, and returns a function that stops it. */
export function listen(
  port: ListenablePort,
  { message, end }: { message(data: unknown): void; end(): void },
): () => void {
  if (port.addEventListener !== undefined) {
    const onEvent = ({ data }: { readonly data?: unknown }): void => {
      message(data);
    };
    port.addEventListener('message', onEvent);
    ENDS.forEach((name) => port.addEventListener?.(name, end));
    return () => {
      port.removeEventListener?.('message', onEvent);
      ENDS.forEach((name) => port.removeEventListener?.(name, end));
    };
  }
  port.on?.('message', message);
  ENDS.forEach((name) => port.on?.(name, end));
  return () => {
    port.off?.('message', message);
    ENDS.forEach((name) => port.off?.(name, end));
  };
}
