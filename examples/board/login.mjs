/** A stand-in for your application's login. Here, anyone who presses the button gets a session. */
import { randomUUID } from 'node:crypto';

const sessions = new Set();

/** Creates a session, and returns its `Set-Cookie` header. */
export function logIn() {
  const cookie = `board=${randomUUID()}`;
  sessions.add(cookie);
  return `${cookie}; HttpOnly; SameSite=Strict; Path=/`;
}

export function isLoggedIn(request) {
  return (request.headers.cookie ?? '').split('; ').some((cookie) => sessions.has(cookie));
}
