/** `tidecache/cluster/lite` has the types of the full entry, but takes no nodes. */
import { TTLCache, withCache, type CommonCache } from 'tidecache';
import { DistributedCache as Full } from 'tidecache/cluster';
import { DistributedCache, type EngineOptions, type TokenTarget } from 'tidecache/cluster/lite';
import { routeCache } from 'tidecache/express';
import { keyvStore } from 'tidecache/keyv';
import { metricsText } from 'tidecache/metrics';
import { redisEngine } from 'tidecache/redis';

const nodes = ['wss://cache.test'];
const tokenFor = async ({ id, address }: TokenTarget) => id + address;
const engine = redisEngine({ url: nodes, tokenFor });
const options: EngineOptions<string> = { engine, near: new TTLCache<string>(), tokenFor };
const names = new DistributedCache(options);
is<DistributedCache<string>>()(names);
is<DistributedCache<string>>()(names.namespace('part'));
is<Promise<string | undefined>>()(names.get('k'));
export const common: CommonCache<string>[] = [names, new Full<string>({ nodes, tokenFor })];

const cache = new DistributedCache({ engine });
export const users = [routeCache(cache), keyvStore(cache), metricsText(cache)];
is<Promise<number>>()(withCache(cache, async (id: number) => id, { keyPrefix: 'id' })(1));

export class Names extends DistributedCache<string> {
  override async close(): Promise<void> {
    await super.close();
  }
}
export const closed = (it: unknown) => it instanceof DistributedCache && it.close();

// @ts-expect-error nodes need the full entry
void new DistributedCache({ nodes });
const both = { engine, nodes };
// @ts-expect-error nodes need the full entry even if there is an engine too
void new DistributedCache(both);
