/**
 * Firefox and Safari show no password dialog for a 401 that a worker passes on, which would lock
 * the visitor out. So the navigation gets an empty page, whose own request opens the dialog. The
 * page then reloads through the worker, so that the precache still decides on the version.
 */

const ASKING_PAGE = `<!doctype html><meta name="color-scheme" content="light dark"><script>
fetch(location.href, { method: 'HEAD', cache: 'no-store', redirect: 'manual' })
.finally(() => location.reload());
</script>`;

/** The URLs for which that page was sent. If its reload is refused too, the 401 is shown. */
const asked = new Set<string>();

/** Returns the response, or the empty page if the host wants a password for a navigation. */
export function askForPassword({ mode, method, url }: Request, response: Response): Response {
  if (mode !== 'navigate' || method !== 'GET' || asked.delete(url) || !wantsPassword(response)) {
    return response;
  }
  asked.add(url);
  return new Response(ASKING_PAGE, { headers: { 'content-type': 'text/html' } });
}

/** Whether a request is that page's own. It opens the dialog only if it is left to the browser. */
export const opensDialog = ({ method, url }: Request): boolean =>
  method === 'HEAD' && asked.has(url);

const wantsPassword = ({ status, headers }: Response): boolean =>
  status === 401 && /(^|,)\s*(basic|digest)\b/i.test(headers.get('www-authenticate') ?? '');
