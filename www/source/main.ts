/** The playground's entry point. It shows one panel at a time, and loads each on first use. */

import { showTrouble } from './shell/trouble';
import { StartPanel } from './start/start-panel';

/** The title of each route, and a function that loads its panel. */
const PANELS: Readonly<Record<string, { title: string; load: () => Promise<string> }>> = {
  '': { title: 'tidecache', load: () => Promise.resolve(StartPanel.tag) },
  stampede: {
    title: 'Stampede',
    load: async () => (await import('./stampede/stampede-panel')).StampedePanel.tag,
  },
  live: {
    title: 'Live cache',
    load: async () => (await import('./live/live-panel')).LivePanel.tag,
  },
  policies: {
    title: 'Eviction policies',
    load: async () => (await import('./policies/policies-panel')).PoliciesPanel.tag,
  },
  cluster: {
    title: 'Cluster',
    load: async () => (await import('./cluster/cluster-panel')).ClusterPanel.tag,
  },
  response: {
    title: 'Explain a response',
    load: async () => (await import('./response/response-panel')).ResponsePanel.tag,
  },
  benchmarks: {
    title: 'Benchmarks',
    load: async () => (await import('./benchmarks/benchmarks-panel')).BenchmarksPanel.tag,
  },
};

let shown: string | undefined;

/** Returns the panel name in the URL's hash. Any query after it is left to the panel. */
function wanted(): string {
  const name = /^#\/(\w*)/.exec(location.hash)?.[1] ?? '';
  return Object.hasOwn(PANELS, name) ? name : '';
}

/**
 * Shows the panel named in the URL. If that panel is already shown, it is recreated, because the
 * query has changed or the visitor has followed its link again.
 */
async function show(): Promise<void> {
  const name = wanted();
  const isFirst = shown === undefined;
  shown = name;
  const { title, load } = PANELS[name]!;
  document.title = name === '' ? title : `${title} - tidecache`;
  for (const link of document.querySelectorAll<HTMLAnchorElement>('nav a')) {
    if (link.hash === `#/${name}`) {
      link.setAttribute('aria-current', 'page');
      // On a phone, the navigation is wider than the screen.
      link.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    } else {
      link.removeAttribute('aria-current');
    }
  }
  const tag = await load();
  if (wanted() !== name) {
    return;
  }
  const main = document.querySelector('main')!;
  main.replaceChildren(document.createElement(tag));
  if (!isFirst) {
    // Move the focus, so that screen readers announce the new title and Tab continues from here.
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  }
}

function showOrSay(): void {
  show().catch(showTrouble);
}

addEventListener('hashchange', () => {
  // The "skip navigation" link points to `#panel`, which is not a route.
  if (location.hash === '#panel') {
    history.replaceState(null, '', `#/${shown ?? ''}`);
    document.querySelector('main')!.focus();
  } else {
    showOrSay();
  }
});
// Errors that a panel throws while it is being shown can only be caught here.
addEventListener('error', ({ error, message }) => {
  showTrouble(error ?? message);
});
addEventListener('unhandledrejection', ({ reason }) => {
  showTrouble(reason);
});

show().then(() => {
  performance.mark('interactive');
}, showTrouble);

// Register the service worker after the page has loaded, so that it does not slow the first visit.
addEventListener('load', () => {
  if ('serviceWorker' in navigator && import.meta.env.PROD) {
    navigator.serviceWorker.register('service-worker.js').catch(() => {
      // If this fails, as in a private window, the page still works, but not offline.
    });
  }
});
