/**
 * Notices that a server refuses the login of a client. The libraries then keep connecting, so that
 * calls only time out, as they do in an outage.
 */

import { messageOf } from './link.js';

/** Why the last attempt of a client to connect was refused, if it was. */
export interface Login {
  refusal: Error | undefined;
}

const logins = new WeakMap<object, Login>();

/** Returns the state of a client's login. Engines that share the client share its listeners. */
export function loginOf(client: object): Login {
  const known = logins.get(client);
  if (known !== undefined) {
    return known;
  }
  const login: Login = { refusal: undefined };
  const note = (error?: { lastNodeError?: unknown; cause?: unknown; error?: unknown }): void => {
    const text = [error, error?.lastNodeError, error?.cause, error?.error]
      .map(messageOf)
      .find((message) => /^(?:NOAUTH|WRONGPASS) /.test(message));
    // The library's own error may hold the password.
    login.refusal = text === undefined ? undefined : new Error(text);
  };
  // A Sentinel client of node-redis reports the errors of its master as `client-error`.
  for (const event of ['error', 'client-error', 'ready']) {
    (client as { on(event: string, listener: typeof note): unknown }).on(event, note);
  }
  logins.set(client, login);
  return login;
}
