/**
 * NATS as larger installations run it: a cluster with a JetStream domain and several accounts, a
 * member without JetStream, and leaf nodes.
 */
import assert from 'node:assert/strict';

import { headers, wsconnect } from '@nats-io/nats-core';

import { reservePorts } from '../../lib/ports.mjs';
import { NatsServers, oldProgram } from '../../lib/servers/nats-servers.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

/** Each user's password is its name. A client without credentials is `app`. */
const ACCOUNTS = `
  accounts {
    APP: {
      jetstream: enabled
      users: [{ user: app, password: app }]
    }
    NONE: { users: [{ user: none, password: none }] }
    LIMITED: {
      jetstream: { max_file: 1MB, max_bytes_required: true }
      users: [{ user: limited, password: limited }]
    }
  }
  no_auth_user: app
`;

/** The only user of this server may neither change streams nor read them directly. */
const NO_UPDATES = `
  authorization {
    users: [{ user: u, password: u }]
    default_permissions: {
      publish: { deny: ["$JS.hub.API.STREAM.UPDATE.>", "$JS.hub.API.DIRECT.>"] }
    }
  }
  no_auth_user: u
`;

/** The error code of JetStream for a write that expects another stream. */
const WRONG_STREAM = 10060;

/** The servers, and a plain NATS connection to the cluster. */
export class NatsNetwork {
  #groups = [];

  /** Starts all servers, and resolves when the leaf nodes are linked. */
  static async start() {
    const all = new NatsNetwork();
    const [port, oldPort] = await reservePorts(2);
    const accept = (at) => `leafnodes { listen: "127.0.0.1:${at}" }`;
    const [[hub, , , member]] = await Promise.all([
      all.#add({
        count: 4,
        domain: 'hub',
        hasJetStream: (at) => at < 3,
        more: (at) => ACCOUNTS + (at === 0 ? accept(port) : ''),
      }),
      all.#add({ program: oldProgram, domain: 'hub', more: accept(oldPort) }),
    ]);
    const mapped = 'default_js_domain { "$G": hub }';
    const [leaf, limitedLeaf, wideLeaf, unmappedLeaf, leafOfOld] = await Promise.all([
      all.#addLeaf('leaf', port, mapped),
      all.#addLeaf('limited', port, `${mapped}\n${NO_UPDATES}`),
      all.#addLeaf('wide', port, `${mapped}\nmax_payload: 2MB`),
      all.#addLeaf('unmapped', port, ''),
      all.#addLeaf('of-old', oldPort, mapped),
    ]);
    const connection = await connectTo(hub);
    Object.assign(all, { hub, member, connection });
    Object.assign(all, { leaf, limitedLeaf, wideLeaf, unmappedLeaf, leafOfOld });
    const answers = async (server) => {
      const other = await connectTo(server);
      const isThere = (reply) => reply.json().error === undefined;
      const ask = () => other.request('$JS.API.INFO').then(isThere, () => false);
      await until(`JetStream answers at ${server.name}`, ask);
      await other.close();
    };
    await Promise.all([member, leaf, limitedLeaf, wideLeaf, leafOfOld].map(answers));
    return all;
  }

  /** Calls the API of JetStream, and asserts that it succeeds. */
  async api(name, body) {
    const payload = body === undefined ? '' : JSON.stringify(body);
    const reply = await this.connection.request(`$JS.API.${name}`, payload, {
      timeout: LONG_TIMEOUT_MS,
    });
    assert.equal(reply.json().error, undefined);
    return reply.json();
  }

  /** Creates a bucket as `nats kv add --marker-ttl 1m` does. `more` overrides its settings. */
  async addBucket(bucket, more = {}) {
    await this.api(`STREAM.CREATE.KV_${bucket}`, {
      name: `KV_${bucket}`,
      subjects: [`$KV.${bucket}.>`],
      max_msgs_per_subject: 1,
      discard: 'new',
      deny_delete: true,
      allow_direct: true,
      allow_rollup_hdrs: true,
      allow_msg_ttl: true,
      subject_delete_marker_ttl: 60e9,
      ...more,
    });
    if (!more.no_ack) await until(`the hub has a route to ${bucket}`, () => this.#reaches(bucket));
  }

  /**
   * Whether the hub routes writes to a bucket, tested with a write that the bucket rejects. The hub
   * may learn a stream's subjects only after the reply to its creation, and until then it drops the
   * writes of leaf nodes without a reply.
   */
  #reaches(bucket) {
    const options = { headers: headers(), timeout: 1000 };
    options.headers.set('Nats-Expected-Stream', 'another');
    const isRefused = (reply) => reply.json().error?.err_code === WRONG_STREAM;
    return this.connection.request(`$KV.${bucket}.k`, '', options).then(isRefused, () => false);
  }

  /** Ends all servers. */
  async stop() {
    await this.connection.close();
    await Promise.all(this.#groups.map((group) => group.stop()));
  }

  async #add(options) {
    const group = await NatsServers.start(options);
    this.#groups.push(group);
    return group.servers;
  }

  async #addLeaf(name, port, more) {
    const link = `leafnodes { remotes: [{ url: "nats://127.0.0.1:${port}" }] }`;
    const [leaf] = await this.#add({ name, hasJetStream: false, more: `${link}\n${more}` });
    return leaf;
  }
}

/** Resolves with a connection to one server. */
function connectTo({ url }) {
  return wsconnect({ servers: url, ignoreClusterUpdates: true });
}
