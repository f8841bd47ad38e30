/**
 * Declarations for `@nats-io/nats-core`, an optional peer. Its own declarations fail under this
 * package's `exactOptionalPropertyTypes`, so tsconfig.json maps the import to this file.
 */

import type { NatsConnection, NatsHeaders } from './client.js';

export function wsconnect(options: object): Promise<NatsConnection>;
export function headers(): NatsHeaders;
export function createInbox(prefix?: string): string;
export class NoRespondersError extends Error {}
