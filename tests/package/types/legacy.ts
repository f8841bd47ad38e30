/**
 * Type tests of `cached` as a legacy TypeScript decorator. types.mjs checks this file with
 * `experimentalDecorators`. It is never run.
 */
import { cached, TTLCache } from 'tidecache';

interface User {
  readonly name: string;
}
const users = new TTLCache<User>();

export class Service {
  @cached(users, { ttl: '1m' })
  async find(id: number): Promise<User> {
    return { name: String(id) };
  }

  @cached(users, { key: (id: number) => `user:${id}` })
  async byKey(id: number): Promise<User | undefined> {
    return this.find(id);
  }

  @cached(users, { tags: (id: number) => [`user:${id}`] })
  async tagged(id: number, locale: string): Promise<User> {
    return { name: `${id}${locale}` };
  }

  @cached(users)
  static async first(): Promise<User> {
    return { name: 'Ada' };
  }

  // @ts-expect-error the cache holds users
  @cached(users)
  async count(): Promise<number> {
    return 1;
  }
}
