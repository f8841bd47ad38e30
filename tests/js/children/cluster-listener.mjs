/** Starts a listening node in any runtime. The argument is the URL of the cluster module. */
import process from 'node:process';

const { CacheNode } = await import(process.argv[2]);

const node = new CacheNode({ tokens: ['secret'], origins: ['https://app.test'] });
console.log(JSON.stringify(await node.listen()));
