/**
 * Pages that are listed by hand. They have no digest, so only their looks tell whether a guest has
 * got the page or a sign-in form.
 */

import { storageUrl } from '../storage/browser-store.js';
import { textOf, type ListedFile } from '../storage/precache-list.js';
import { notStored, type Candidate } from '../storage/precache-store.js';

type Page = Pick<Candidate, 'response' | 'bytes'>;

const PASSWORD_FIELD = /<input\b[^>]*\btype\s*=\s*["']?password/i;

/** Whether a response may be a refusal: a page that was redirected, or has a password field. */
export function mayBeSignIn(found: Candidate): boolean {
  return isHtml(found) && (found.response.redirected || hasPasswordField(found));
}

/**
 * Resolves with the page to store, if a guest's {@link mayBeSignIn}. If the visitor's cookies lead
 * to a page of the same kind, that is the page itself, as for `/login` or a redirect to `/en/`.
 *
 * But a visitor who has signed out gets the guest's refusal too, and once that is stored, nobody
 * reaches the app. So `cache` keeps the kind of page that has turned out to be a refusal.
 */
export async function choosePage(
  file: ListedFile,
  guests: Candidate,
  users: Candidate,
  cache: Cache,
): Promise<Candidate> {
  const key = storageUrl(`refusal/${encodeURIComponent(file.url)}`);
  const kind = kindOf(guests);
  if (!users.isRight) {
    return users;
  }
  if (kindOf(users) !== kind) {
    await cache.put(key, new Response(kind));
    return users;
  }
  if ((await (await cache.match(key))?.text()) === kind) {
    throw notStored(file, 'the host wants a sign-in');
  }
  return guests;
}

/** Returns where a request has ended, and whether a password is asked for there. */
export function kindOf(found: Page): string {
  const { redirected, url } = found.response;
  return `${redirected ? url.split('?')[0]! : ''} ${hasPasswordField(found)}`;
}

const isHtml = ({ response }: Candidate): boolean =>
  /html/.test(response.headers.get('content-type') ?? '');

const hasPasswordField = ({ bytes }: Page): boolean => PASSWORD_FIELD.test(textOf(bytes));
