/**
 * Checks the links of the built site as a browser would follow them. Every file and anchor that a
 * page links to, loads or embeds must exist, and nothing may be loaded from another host.
 *
 * rustdoc's pages are only checked as link targets, since rustdoc itself fails on broken links.
 */
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';

const TAG = /<(a|link|script|img|iframe|source)\b([^>]*)>/g;
const ADDRESS = /\s(href|src)="([^"]*)"/g;
const ID = /\sid="([^"]+)"/g;
const STYLE = /(?:url\(\s*["']?|@import\s+["'])([^"')]+)/g;
/** Matches a URL fragment that is an anchor. One that starts with a slash is a playground panel. */
const ANCHOR = /^[^/]/;
/** Files in these folders can be link targets, but their own links are not checked. */
const GUESTS = ['rust/', 'play/', 'files/'];

/** Checks the site in `folder`, served at the path `base`. Returns a complaint for each problem. */
export async function brokenLinks(folder, base = '/') {
  const found = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = new Set(
    found
      .filter((one) => one.isFile())
      .map((one) => path.relative(folder, path.join(one.parentPath ?? one.path, one.name)))
      .map((name) => name.split(path.sep).join('/')),
  );
  const read = (name) => readFile(path.join(folder, name), 'utf8');
  const anchors = new Map();
  const anchorsOf = async (name) => {
    if (!anchors.has(name)) {
      const ids = [...(await read(name)).matchAll(ID)].map(([, id]) => unescaped(id));
      anchors.set(name, new Set(ids));
    }
    return anchors.get(name);
  };
  const complaints = new Set();
  let checked = 0;
  const own = [...files].filter((name) => !GUESTS.some((guest) => name.startsWith(guest)));
  for (const name of own.filter((name) => name.endsWith('.css'))) {
    for (const [, address] of (await read(name)).matchAll(STYLE)) {
      if (/^(https?:)?\/\//.test(address)) complaints.add(`${name}: loads ${address}`);
    }
  }
  for (const name of own.filter((name) => name.endsWith('.html'))) {
    for (const [, tag, attributes] of (await read(name)).matchAll(TAG)) {
      for (const [, , escaped] of attributes.matchAll(ADDRESS)) {
        checked++;
        const url = new URL(unescaped(escaped), `https://site.invalid${base}${name}`);
        if (url.host !== 'site.invalid') {
          if (tag !== 'a' && url.protocol !== 'data:') complaints.add(`${name}: loads ${url}`);
          continue;
        }
        const target = fileOf(decodeURIComponent(url.pathname), base, files);
        const hash = decodeURIComponent(url.hash.slice(1));
        if (target === undefined) {
          complaints.add(`${name}: ${escaped} is not there`);
        } else if (ANCHOR.test(hash) && target.endsWith('.html')) {
          if (!(await anchorsOf(target)).has(hash))
            complaints.add(`${name}: ${escaped}, no anchor`);
        }
      }
    }
  }
  return { complaints: [...complaints].sort(), checked, pages: own.length };
}

/** Returns the file that a static server would serve for a path. */
function fileOf(pathname, base, files) {
  if (!pathname.startsWith(base)) return undefined;
  const name = pathname.slice(base.length);
  const names = [name, `${name}index.html`, `${name}/index.html`];
  return names.find((one) => files.has(one));
}

function unescaped(text) {
  const marks = { '&amp;': '&', '&quot;': '"', '&#39;': "'", '&lt;': '<', '&gt;': '>' };
  return text.replace(/&(?:amp|quot|#39|lt|gt);/g, (mark) => marks[mark]);
}
