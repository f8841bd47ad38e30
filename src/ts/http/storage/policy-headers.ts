/**
 * Finds the precached files whose policy headers the host has changed, such as COEP, CORP or the
 * Content-Security-Policy. A page with a new COEP cannot start a web worker that has the old one.
 *
 * All versions share a stored file, so the running version gets its new headers too, as an open tab
 * does without a service worker.
 */

import { extensionOf, folderOf } from './precache-list.js';

/** How many files get a request of their own. After those, one file stands for all of its kind. */
const SINGLES = 8;
/** The parts of a Content-Security-Policy that differ between requests, pages or builds. */
const VARYING = / '(nonce|sha\d+)-[^']*'|report-uri[^;]*/g;

/** Returns a function that resolves with whether the host now sends other policies for a file. */
export function policyCheck(
  ask: (request: Request) => Promise<Response>,
): (url: string, stored: Response) => Promise<boolean> {
  const verdicts = new Map<string, Promise<boolean>>();
  const differs = async (url: string, policies: string): Promise<boolean> => {
    // Some servers refuse `HEAD`.
    for (const method of ['HEAD', 'GET']) {
      const response = await ask(new Request(url, { method, cache: 'no-store' }));
      await response.body?.cancel();
      if (response.ok) {
        return policiesOf(response) !== policies;
      }
    }
    return false;
  };
  return (url, stored) => {
    const policies = policiesOf(stored);
    const key = verdicts.size < SINGLES ? url : policies + kindOf(url);
    const verdict = verdicts.get(key) ?? differs(url, policies).catch(() => false);
    verdicts.set(key, verdict);
    return verdict;
  };
}

/** Returns a name for the files that a host most likely sends with the same headers. */
function kindOf(url: string): string {
  if (/worker[^/]*$/i.test(url)) {
    return url;
  }
  return url.endsWith('js') ? folderOf(url) : extensionOf(url);
}

function policiesOf({ headers }: Response): string {
  let text = '';
  headers.forEach((value, name) => {
    if (name.endsWith('-policy')) {
      text += name + value.replace(VARYING, '');
    }
  });
  return text;
}
