/**
 * A program that deploys apps as Vercel's build does: it copies what `@vercel/nft` finds, with the
 * tracer's defaults. Those depend on the version of Node, so it is a process of its own.
 *
 *     node traced-copies.mjs FOLDER APP...    copies each app and its files to FOLDER/APP's name/
 */
import { copyFile, mkdir } from 'node:fs/promises';
import path from 'node:path';

import { root } from '../../lib/projects/project.mjs';
import { load } from './apps.mjs';

const { nodeFileTrace } = await load('@vercel/nft');
const [folder, ...apps] = process.argv.slice(2);
/** Lets the tracer parse each file once. */
const cache = Object.create(null);

for (const app of apps) {
  // `tidecache/vite` loads Vite only in a build.
  const ignore = (file) => file.split(path.sep).includes('vite');
  const { fileList } = await nodeFileTrace([app], { base: root, cache, ignore });
  for (const file of fileList) {
    const copy = path.join(folder, path.basename(app), file);
    await mkdir(path.dirname(copy), { recursive: true });
    await copyFile(path.join(root, file), copy);
  }
}
