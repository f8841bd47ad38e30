/**
 * The pages of the API: TypeDoc's, one for each name that the package exports, and an index of them
 * by task. What the index says of a name is the first sentence of its comment in the declarations.
 */
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';

import { inRoot, run } from './tools.mjs';

/** The modules of the package. */
const MODULES = [
  ...['index', 'bytes', 'persist', 'channel', 'metrics', 'http', 'cluster', 'redis', 'redis-node'],
  ...['nats', 'lru', 'keyv', 'unstorage', 'next', 'apollo', 'hono', 'fastify', 'vite', 'register'],
];

/** The tasks; a module's name, then those of its exports or of a class's methods. */
const TASKS = {
  'Create a cache': [
    ['index', 'TTLCache TTLLRUCache TTLLFUCache TTLFIFOCache'],
    ['bytes', 'bytes'],
  ],
  'Read entries': [
    ['index', 'TTLCache.get TTLCache.getMany TTLCache.getOrThrow TTLCache.getEntry TTLCache.has'],
    ['index', 'TTLCache.entries TTLCache.keys TTLCache.items TTLCache.size TTLCache.sync'],
  ],
  'Write and remove entries': [
    ['index', 'TTLCache.set TTLCache.setMany TTLCache.update TTLCache.increment'],
    ['index', 'TTLCache.compareAndSet TTLCache.delete TTLCache.deleteMany TTLCache.take'],
    ['index', 'TTLCache.clear TTLCache.transaction'],
  ],
  'Load what is missing': [
    ['index', 'TTLCache.getOrSet TTLCache.getOrSetEntry TTLCache.getOrSetMany withCache cached'],
  ],
  'Control lifetimes, groups and limits': [
    ['index', 'TTLCache.touch TTLCache.expire TTLCache.invalidateTags TTLCache.namespace'],
    ['index', 'TTLCache.maxSize duration'],
  ],
  'Watch a cache': [
    ['index', 'TTLCache.on TTLCache.subscribe TTLCache.getStats TTLCache.resetStats'],
    ['metrics', 'metricsText instrument publish'],
  ],
  'Keep entries after a restart, and in step with other threads': [
    ['persist', 'indexedDb file persistIn dump load'],
    ['channel', 'broadcast joinBy'],
  ],
  'Cache HTTP responses': [
    ['http', 'createCache HttpCache.fetch HttpCache.handler HttpCache.precache HttpCache.purge'],
    ['http', 'route registerRoute HttpSemantics CacheFirst NetworkFirst StaleWhileRevalidate'],
    ['http', 'CacheOnly NetworkOnly CachePolicy UndiciStore'],
  ],
  'Build and update a service worker': [
    ['vite', 'serviceWorker'],
    ['register', 'watchUpdates register'],
  ],
  'Share a cache between processes': [
    ['cluster', 'DistributedCache CacheNode'],
    ['redis', 'redisEngine'],
    ['redis-node', 'redisNode'],
    ['nats', 'natsEngine'],
  ],
  'Use a cache in other libraries': [
    ['lru', 'LRUCache'],
    ['keyv', 'keyvStore'],
    ['unstorage', 'unstorageDriver'],
    ['next', 'nextCacheHandler'],
    ['apollo', 'apolloCache'],
    ['hono', 'responseCache'],
    ['fastify', 'responseCache'],
  ],
};

/** TypeDoc's kinds, and the folders of their pages. */
const FOLDERS = { 32: 'variables', 64: 'functions', 128: 'classes' };

/** Writes the API's pages below `folder`, with the programs in `tools`. */
export async function writeApi(tools, folder) {
  const api = path.join(folder, 'api');
  const json = path.join(tools, 'api.json');
  const settings = {
    entryPoints: MODULES.map((name) => inRoot(`pkg/${name}.d.ts`)),
    tsconfig: path.join(tools, 'tsconfig.json'),
    plugin: ['typedoc-plugin-markdown'],
    outputs: [
      { name: 'markdown', path: api },
      { name: 'json', path: json },
    ],
    readme: 'none',
    name: 'API',
    entryFileName: 'index',
    hideBreadcrumbs: true,
    hidePageHeader: true,
    useCodeBlocks: true,
    sanitizeComments: true,
    disableSources: true,
    githubPages: false,
    skipErrorChecking: true,
  };
  const compilerOptions = {
    lib: ['ES2022', 'ESNext.Disposable', 'DOM'],
    module: 'NodeNext',
    strict: true,
    target: 'ES2022',
    types: [],
  };
  await writeFile(
    path.join(tools, 'tsconfig.json'),
    JSON.stringify({ compilerOptions, files: settings.entryPoints }),
  );
  await writeFile(path.join(tools, 'typedoc.json'), JSON.stringify(settings));
  const program = path.join(tools, 'node_modules/typedoc/bin/typedoc');
  await run(process.execPath, [program, '--options', 'typedoc.json'], { cwd: tools });
  const { children } = JSON.parse(await readFile(json, 'utf8'));
  await writeFile(path.join(api, 'index.md'), indexOf(children));
  for (const name of MODULES) {
    const file = path.join(api, name, 'index.md');
    const text = await readFile(file, 'utf8');
    await writeFile(file, text.replace(/^# .*$/m, `# ${importOf(name)}`));
  }
}

const importOf = (module) => (module === 'index' ? 'tidecache' : `tidecache/${module}`);

/** Returns the index: a table for each task, then all imports with what they export. */
function indexOf(modules) {
  const rowOf = (module, name) => {
    const [owner, member] = name.split('.');
    const found = modules.find((one) => one.name === module).children;
    const item = found.find((one) => one.name === owner && one.kind in FOLDERS);
    const meant = member === undefined ? item : item?.children.find((one) => one.name === member);
    if (meant === undefined) throw new Error(`${importOf(module)} has no ${name}`);
    const anchor = member === undefined ? '' : `#${member.toLowerCase()}`;
    const address = `./${module}/${FOLDERS[item.kind]}/${owner}.md${anchor}`;
    const from = module === 'index' ? '' : `<br><small>${importOf(module)}</small>`;
    return `| [\`${member ?? name}\`](${address})${from} | ${firstSentence(meant)} |`;
  };
  const tables = Object.entries(TASKS).map(([task, parts]) => {
    const rows = parts.flatMap(([module, names]) =>
      names.split(' ').map((name) => rowOf(module, name)),
    );
    return [`## ${task}`, '', '| name | what it does |', '|---|---|', ...rows].join('\n');
  });
  const all = MODULES.map((module) => {
    const { children } = modules.find((one) => one.name === module);
    const names = children.filter(({ kind }) => kind in FOLDERS).map(({ name }) => `\`${name}\``);
    return `| [\`${importOf(module)}\`](./${module}/index.md) | ${names.join(', ')} |`;
  });
  const imports = ['## By import', '', 'Types are on the page of each import.', ''];
  imports.push('| import | classes and functions |', '|---|---|', ...all);
  const lead =
    'These pages have the full types and comments of [the API](../api.md). ' +
    'Methods without an import are those of `TTLCache`.';
  return `${['# Types and comments', lead, ...tables, imports.join('\n')].join('\n\n')}\n`;
}

/** Returns the first sentence of a comment, fit for a cell of a table. */
function firstSentence({ comment, signatures, getSignature }) {
  const { summary = [] } = comment ?? (signatures?.[0] ?? getSignature)?.comment ?? {};
  const text = summary.map(({ kind, text }) => (kind === 'inline-tag' ? `\`${text}\`` : text));
  const [first] = text.join('').split(/\n\n|(?<=[^.]\.)\s+(?=[A-Z`])|\n?```/);
  return first.trim().replace(/\s+/g, ' ').replaceAll('|', '\\|').replace(/:$/, '.');
}
