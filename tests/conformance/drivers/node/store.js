'use strict';

// The stores of this process, and the commands whose names begin with `store_`.

const { Compare, Operation, Store } = require('../../../../bindings/node');
const { DriverError, hex, nodeAt, unhex } = require('./line.js');

const RELATIONS = { equal: '==', not_equal: '!=', less: '<', greater: '>' };
const FIELDS = {
  value: (key, relation, text) => Compare.value(key, relation, unhex(text)),
  version: (key, relation, text) => Compare.version(key, relation, BigInt(text)),
  create_revision: (key, relation, text) => Compare.createRevision(key, relation, BigInt(text)),
  mod_revision: (key, relation, text) => Compare.modRevision(key, relation, BigInt(text)),
  lease: (key, relation, text) => Compare.lease(key, relation, BigInt(text)),
};
const OPERATIONS = {
  get: (key) => Operation.get(key),
  get_prefix: (prefix) => Operation.get({ prefix }),
  put: (key, value, lease) => Operation.put(key, unhex(value), BigInt(lease)),
  delete: (key) => Operation.delete(key),
  delete_prefix: (prefix) => Operation.delete({ prefix }),
  increment: (key, amount) => Operation.increment(key, BigInt(amount)),
};
const RESULTS = {
  get: ({ page }) => `get:${page.count}:${hex(page.items[0]?.value ?? '')}`,
  put: () => 'put',
  delete: ({ count }) => `delete:${count}`,
  increment: ({ value }) => `increment:${value}`,
};

class Stores {
  #stores = new Map();
  /** Leases, locks and watches. */
  #named = new Map();
  #nodeOf;

  /** `nodeOf` finds the node that a request names. */
  constructor(nodeOf) {
    this.#nodeOf = nodeOf;
  }

  /** Executes a request; resolves to the named values of the answer. */
  async serve(request) {
    if (!Object.hasOwn(Stores.prototype, request.command)) {
      throw new DriverError(`there is no command '${request.command}'`);
    }
    return Object.entries((await this[request.command](request)) ?? {});
  }

  async store_open(request) {
    const store = await Store.open({
      cluster: request.text('cluster'),
      nodeId: request.id64('node'),
      directory: request.hexText('directory') ?? '',
      members: request.list('members').map(nodeAt),
      tickMs: request.number('tick_ms'),
      electionTicks: request.number('election_ticks'),
      heartbeatTicks: request.number('heartbeat_ticks'),
      proposalTimeoutMs: request.number('proposal_timeout_ms'),
    });
    this.#stores.set(request.text('node'), store);
  }

  store_start(request) {
    const options = {
      groupId: request.id64('group'),
      initialMembers: request.list('members').map(nodeAt),
      proposalTimeoutMs: request.number('proposal_timeout_ms'),
    };
    this.#stores.set(request.text('node'), this.#nodeOf(request).startStore(options));
  }

  store_ready(request) {
    return this.#store(request).waitReady(request.callOptions());
  }

  store_close(request) {
    return this.#store(request).close();
  }

  async store_put(request) {
    const options = { lease: optionalId(request, 'lease'), ...writeOptions(request) };
    const [key, value] = [request.bytes('key'), request.bytes('value')];
    return { revision: await this.#store(request).put(key, value, options) };
  }

  async store_get(request) {
    const item = await this.#store(request).get(request.bytes('key'), request.callOptions());
    return item === undefined ? { found: 0 } : { found: 1, item: itemText(item) };
  }

  async store_range(request) {
    const { count, more, revision, items } = await this.#store(request).range(rangeOf(request), {
      revision: optionalId(request, 'revision'),
      limit: request.number('limit'),
      keysOnly: request.get('keys_only') === '1',
      count: request.get('count') === '1',
      local: request.get('local') === '1',
    });
    return { count, more: Number(more), revision, items: listText(items.map(itemText)) };
  }

  async store_delete(request) {
    const [store, range] = [this.#store(request), rangeOf(request)];
    if (range.key !== undefined) return { deleted: Number(await store.delete(range.key)) };
    return { deleted: await store.deleteRange(range) };
  }

  async store_increment(request) {
    const [key, amount] = [request.bytes('key'), BigInt(request.text('amount'))];
    return { value: await this.#store(request).increment(key, amount, writeOptions(request)) };
  }

  async store_compare_and_set(request) {
    const [key, value] = [request.bytes('key'), request.bytes('value')];
    const expected = optionalBytes(request, 'expected');
    return { succeeded: Number(await this.#store(request).compareAndSet(key, expected, value)) };
  }

  async store_txn(request) {
    const parts = (name) => (request.get(name) ? request.list(name).map((it) => it.split(':')) : []);
    const branch = (name) =>
      parts(name).map(([verb, key, ...rest]) => OPERATIONS[verb](unhex(key), ...rest));
    const compares = parts('compares').map(([key, field, relation, operand]) =>
      FIELDS[field](unhex(key), RELATIONS[relation], operand),
    );
    if (request.get('guard')) compares.push(this.#object(request, 'guard').guard);
    const { succeeded, revision, results } = await this.#store(request).txn({
      compares,
      then: branch('then'),
      otherwise: branch('otherwise'),
      ...writeOptions(request),
    });
    const texts = results.map((result) => RESULTS[result.kind](result));
    return { succeeded: Number(succeeded), revision, results: listText(texts) };
  }

  store_compact(request) {
    return this.#store(request).compact(request.id64('revision'));
  }

  async store_status(request) {
    const status = await this.#store(request).status();
    return {
      revision: status.revision,
      compacted_revision: status.compactedRevision,
      keys: status.keys,
      leases: status.leases,
      watchers: status.watchers,
      quota_bytes: status.limits.quotaBytes,
    };
  }

  store_set_quota(request) {
    return this.#store(request).setLimits({ quotaBytes: request.number('quota_bytes') });
  }

  async store_watch(request) {
    const [range, after] = [rangeOf(request), optionalId(request, 'after')];
    this.#named.set(request.text('name'), await this.#store(request).watch(range, { after }));
  }

  async store_next(request) {
    const { value, done } = await this.#object(request).next();
    if (done) throw new DriverError(`the watch ${request.text('name')} has ended`);
    const { kind, item, previous } = value;
    return { kind, item: itemText(item), previous: previous ? itemText(previous) : '-' };
  }

  async store_lease(request) {
    const options = { autoRenew: request.text('auto_renew') === '1' };
    const lease = await this.#store(request).lease(request.number('ttl_ms'), options);
    this.#named.set(request.text('name'), lease);
    return { id: lease.id };
  }

  store_renew(request) {
    return this.#object(request).renew();
  }

  store_revoke(request) {
    return this.#object(request).revoke();
  }

  async store_lock(request) {
    const options = { ...lockOptions(request), timeoutMs: request.number('timeout_ms') };
    return this.#keep(request, await this.#store(request).lock(request.bytes('lock'), options));
  }

  async store_try_lock(request) {
    const lock = await this.#store(request).tryLock(request.bytes('lock'), lockOptions(request));
    return lock === undefined ? { acquired: 0 } : { acquired: 1, ...this.#keep(request, lock) };
  }

  async store_unlock(request) {
    return { was_valid: Number(await this.#object(request).unlock()) };
  }

  store_valid(request) {
    return { valid: Number(this.#object(request).validForMs > 0) };
  }

  store_lost(request) {
    return this.#object(request).lost();
  }

  async store_holder(request) {
    const item = await this.#store(request).holder(request.bytes('lock'));
    if (item === undefined) return { found: 0 };
    return { found: 1, token: item.createRevision, value: hex(item.value) };
  }

  #keep(request, lock) {
    this.#named.set(request.text('name'), lock);
    return { token: lock.token, lease: lock.leaseId };
  }

  #store(request) {
    const store = this.#stores.get(request.text('node'));
    if (store === undefined) throw new DriverError(`there is no store ${request.text('node')}`);
    return store;
  }

  #object(request, argument = 'name') {
    const object = this.#named.get(request.text(argument));
    if (object === undefined) throw new DriverError(`nothing is named ${request.text(argument)}`);
    return object;
  }
}

function optionalBytes(request, name) {
  return request.get(name) === undefined ? undefined : request.bytes(name);
}

function optionalId(request, name) {
  return request.get(name) === undefined ? undefined : request.id64(name);
}

function rangeOf(request) {
  const bounds = ['key', 'prefix', 'start', 'end'];
  return Object.fromEntries(bounds.map((name) => [name, optionalBytes(request, name)]));
}

function writeOptions(request) {
  return { idempotencyKey: optionalBytes(request, 'idempotency_key'), ...request.callOptions() };
}

function lockOptions(request) {
  return { ttlMs: request.number('ttl_ms'), value: optionalBytes(request, 'value') };
}

function itemText({ key, value, createRevision, modRevision, version, lease }) {
  return [hex(key), hex(value), createRevision, modRevision, version, lease].join(':');
}

function listText(texts) {
  return texts.join(',') || '-';
}

module.exports = { Stores };
