/** A client's coordinator without `DistributedCache` around it. Its failures are plain objects. */
import { loadSource } from '../../lib/source.mjs';

const kinds = ['PUT', 'DELETE', 'TOUCH', 'CLEAR', 'CLAIM', 'FILL'];
const names = ['Coordinator', 'NodeEvents', 'clientModule', 'encodeLease', ...kinds];
const source = await loadSource('cluster/client/quorum/quorum.ts', names);
await source.clientModule().compileAsync();

/** A coordinator with a method for each kind of request. */
export class TestClient extends source.Coordinator {
  /** `links` has the endpoint of each of the `nodes`, in the same order. */
  constructor({ nodes, epoch, replicas, read, write, ...config }, links, token) {
    const members = nodes.map((node, at) => ({ ...node, endpoint: links[at] }));
    const membership = { nodes: members, epoch, replicas, read, write };
    super({ ...config, token }, membership, new source.NodeEvents(), () => {});
  }

  get(key, consistency, timeoutMs) {
    return this.request({ kind: consistency, key, timeoutMs });
  }

  async put(key, value, flags, ttlMs, timeoutMs) {
    const request = { kind: source.PUT, key, value, flags, ttlMs, timeoutMs };
    return (await this.request(request)).stored;
  }

  async delete(key, timeoutMs) {
    return (await this.request({ kind: source.DELETE, key, timeoutMs })).removed;
  }

  touch(key, ttlMs, timeoutMs) {
    return this.request({ kind: source.TOUCH, key, ttlMs, timeoutMs });
  }

  async clear(key, timeoutMs) {
    await this.request({ kind: source.CLEAR, key, timeoutMs });
  }

  load(key, timeoutMs) {
    return this.request({ kind: source.CLAIM, key, timeoutMs });
  }

  async fill(lease, value, flags, ttlMs, timeoutMs) {
    const key = source.encodeLease(lease);
    const request = { kind: source.FILL, key, value, flags, ttlMs, timeoutMs };
    return (await this.request(request)) !== false;
  }

  nodes() {
    return this.reportedNodes();
  }
}
