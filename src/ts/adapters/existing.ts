/**
 * Lets a subclass add its private fields to an object that exists. A symbol would not do, since
 * `new Headers` refuses one. In a `WeakMap`, each request would survive until a full collection.
 */
// eslint-disable-next-line @typescript-eslint/no-extraneous-class -- its result is its purpose
export class Existing {
  constructor(target: object) {
    return target;
  }
}
