'use strict';

// The store's keys, transactions and options: what the binding converts and checks.

const assert = require('node:assert/strict');
const { join } = require('node:path');
const test = require('node:test');
const { Compare, LibraftError, Operation, Store } = require('libraft');
const support = require('./support.js');
const { MemoryStorage, Recorder, cleanup, errorOf, folder, openNode, openStore } = support;
const { startAlone, storeOptions } = support;

const keysOf = ({ items }) => items.map(({ key }) => key.toString());

test('keys and values are given as text or bytes, and come back as buffers', async (t) => {
  const store = await openStore(t);
  const bytes = Uint8Array.of(9, 0, 255, 9).subarray(1, 3);
  const written = store.put(bytes, bytes);
  // The call has copied them.
  bytes.fill(1);
  assert.equal(await written, 2n);
  await store.put('größe', '');
  await store.put('größe', '🐘');
  assert.deepEqual(await store.get(Buffer.from('größe')), {
    key: Buffer.from('größe'),
    value: Buffer.from('🐘'),
    createRevision: 3n,
    modRevision: 4n,
    version: 2n,
    lease: 0n,
  });
  assert.deepEqual((await store.get(Uint8Array.of(0, 255))).value, Buffer.of(0, 255));
  assert.equal(await store.get('other'), undefined);
  assert.deepEqual([await store.delete('größe'), await store.delete('größe')], [true, false]);
});

test('a range is a key, a prefix, or a start with an optional end', async (t) => {
  const store = await openStore(t);
  for (const key of ['a', 'b/1', 'b/2', 'c']) await store.put(key, key);
  assert.deepEqual(keysOf(await store.range({ key: 'a' })), ['a']);
  assert.deepEqual(keysOf(await store.range({ prefix: 'b/', local: true })), ['b/1', 'b/2']);
  assert.deepEqual(keysOf(await store.range({ start: 'b/2' })), ['b/2', 'c']);
  assert.deepEqual(keysOf(await store.range({ start: 'a', end: 'b/2' })), ['a', 'b/1']);
  assert.deepEqual(keysOf(await store.range({ prefix: '', revision: 3 })), ['a', 'b/1']);
  const { items, ...page } = await store.range({ prefix: '', limit: 1, keysOnly: true });
  assert.deepEqual([items.length, items[0].value.length], [1, 0]);
  assert.deepEqual(page, { count: 4, more: true, revision: 5n });
  assert.equal(await store.deleteRange({ prefix: 'b/' }), 2);
  await store.compact(5);
  await assert.rejects(store.range({ key: 'a', revision: 4 }), { code: 'COMPACTED' });
  await assert.rejects(store.range({ key: 'a', revision: 99n }), { code: 'FUTURE_REVISION' });
});

test('every kind of write with an idempotency key is applied once', async (t) => {
  const store = await openStore(t);
  const then = [Operation.put('c', '')];
  const writes = [
    [(options) => store.put('a', '1', options), 2n],
    [(options) => store.increment('a', 2, options), 3n],
    [(options) => store.compareAndSet('a', '3', '4', options), true],
    [(options) => store.compareAndSet('b', undefined, '', options), true],
    [(options) => store.delete('a', options), true],
    [(options) => store.deleteRange({ prefix: '', ...options }), 1],
    [async (options) => (await store.txn({ then, ...options })).revision, 8n],
  ];
  for (const [i, [write, result]] of writes.entries()) {
    const options = { idempotencyKey: `request-${i}` };
    assert.deepEqual([await write(options), await write(options)], [result, result]);
    assert.equal(await store.revision(), BigInt(i + 2));
  }
  const conflicting = store.put('a', '2', { idempotencyKey: 'request-0' });
  await assert.rejects(conflicting, { code: 'IDEMPOTENCY_CONFLICT' });
});

test('counters have all 64 bits, also in JSON', async (t) => {
  const store = await openStore(t);
  assert.equal(await store.increment('up', 2n ** 63n - 1n), 2n ** 63n - 1n);
  assert.equal(await store.increment('small', -3), -3n);
  const then = [Operation.increment('down', -(2n ** 63n)), Operation.get('small')];
  const { results, revision } = JSON.parse(JSON.stringify(await store.txn({ then })));
  assert.deepEqual(results[0], { kind: 'increment', value: '-9223372036854775808' });
  assert.deepEqual([results[1].page.items[0].modRevision, revision], [3, 4]);
});

test('each comparison examines its own field, and selects the branch', async (t) => {
  const store = await openStore(t);
  const lease = await store.lease(60_000);
  for (const key of ['other', 'other', 'k', 'k']) await store.put(key, 'm', { lease });
  const holds = async (compare) => (await store.txn({ compares: [compare] })).succeeded;
  for (const [field, equal, greater] of [
    ['value', 'm', 'n'],
    ['version', 2, 3],
    ['createRevision', 4n, 5n],
    ['modRevision', 5n, 6n],
    ['lease', lease, lease.id + 1n],
  ]) {
    const row = (operand) =>
      Promise.all(['==', '!=', '<', '>'].map((it) => holds(Compare[field]('k', it, operand))));
    assert.deepEqual(await row(equal), [true, false, false, false], field);
    assert.deepEqual(await row(greater), [false, true, true, false], field);
  }
  const { succeeded, results } = await store.txn({
    compares: [Compare.exists('k'), Compare.absent('other')],
    then: [Operation.delete('k')],
    otherwise: [Operation.put('a', ''), Operation.delete('other'), Operation.range({ prefix: '' })],
  });
  assert.equal(succeeded, false);
  assert.deepEqual(results.slice(0, 2), [{ kind: 'put' }, { kind: 'delete', count: 1 }]);
  assert.deepEqual(keysOf(results[2].page), ['a', 'k']);
});

test('bad input is refused with a message that names it, and changes nothing', async (t) => {
  const path = folder(t);
  const store = await openStore(t, path);
  const open = (options) => Store.open({ ...storeOptions(path), ...options });
  for (const [call, message, code = 'INVALID_ARGUMENT'] of [
    [() => store.put('k', 5), /the value must be .* not the number 5/],
    [() => store.get(null), /the key must be/],
    [() => store.put('', 'v'), /the key is empty/],
    [() => store.put('\ud800', 'v'), /lone surrogate/, 'INVALID_UTF8'],
    [() => store.put('k', Buffer.alloc(3 << 20)), /has 3145728 bytes/, 'TOO_LARGE'],
    [() => store.put('k', 'v', { ttl: 5 }), /there is no `ttl`/],
    [() => store.put('k', 'v', { lease: {} }), /neither a Lease nor a Lock/],
    [() => store.put('k', 'v', { lease: 77 }), /77/, 'LEASE_LOST'],
    [() => store.put('k', 'v', { idempotencyKey: '' }), /`idempotencyKey` is empty/],
    [() => store.increment('k', 0.5), /signed 64-bit integer/],
    [() => store.increment('k', 2n ** 63n), /signed 64-bit integer/],
    [() => store.range('k'), /must be an object/],
    [() => store.range({ prefix: '', limit: -1 }), /`limit` is -1/],
    [() => store.deleteRange({ prefix: undefined }), /exactly one of/],
    [() => store.deleteRange({ prefix: 'a', end: 'b' }), /exactly one of/],
    [() => store.watch({ key: '' }), /the key is empty/],
    [() => store.watch({ key: 'k', signal: true }), /must be an AbortSignal/],
    [() => store.changes({ key: 'k' }), /`after` must be/],
    [() => store.txn({ then: [{ kind: 'put' }] }), /made by `Operation`/],
    [() => store.txn({ then: new Array(1) }), /made by `Operation`/],
    [() => store.txn({ compares: [Operation.get('k')] }), /made by `Compare`/],
    [() => store.txn({ else: [] }), /there is no `else`.*otherwise/],
    [() => store.txn({ then: Array(129).fill(Operation.get('k')) }), /129/, 'TOO_LARGE'],
    [async () => Compare.version('k', '>=', 1), /one of == != < >/],
    [() => store.lease(5), /TTL in milliseconds is 5/],
    [() => store.lock('l', { timeoutMs: -1 }), /must not be negative/],
    [() => store.withLock('l', {}), /must be a function/],
    [() => store.setLimits({ quotaBytes: 1 }), /`quotaBytes` is 1/],
    [() => open({ members: ['127.0.0.1:0'] }), /member 0 of `members`/],
    [() => open({ members: new Map([[1, '127.0.0.1:0']]) }), /addresses by node id/],
    [() => open({ members: { first: '127.0.0.1:0' } }), /addresses by node id/],
    [() => open({ nodeId: 2, members: undefined }), /belongs to node 1/, 'WRONG_IDENTITY'],
    [() => Store.attach(join(path, 'none')), /./, 'UNREACHABLE'],
    [async () => new Store(), /Store\.open/],
  ]) {
    const error = await errorOf(call());
    assert.ok(error instanceof LibraftError, error.stack);
    assert.deepEqual([error.code, error.outcome], [code, 'rejected'], `${call}: ${error.message}`);
    assert.match(error.message, message);
  }
  assert.equal(await store.revision(), 1n);
});

test('setLimits changes only the limits that it is given', async (t) => {
  const store = await openStore(t);
  await store.setLimits({ historyMs: 1234 });
  await store.setLimits({ quotaBytes: 8192, lockTtlMsMax: undefined });
  assert.deepEqual((await store.status()).limits, {
    quotaBytes: 8192,
    historyMs: 1234,
    idempotencyWindowMs: 600_000,
    idempotencyBytesMax: 256 << 20,
    lockTtlMsMax: 60_000,
  });
  await assert.rejects(store.put('k', Buffer.alloc(8192)), { code: 'QUOTA_EXCEEDED' });
});

test('the group of a store has events and backups, from which a store is restored', async (t) => {
  const [snapshotStorage, archive] = [new MemoryStorage(), new MemoryStorage()];
  const store = await openStore(t, folder(t), { groupId: 7, snapshotStorage });
  await store.put('k', 'v');
  assert.deepEqual([store.group.groupId, store.group.status().role], [7n, 'leader']);
  const events = store.group.events();
  await store.group.takeSnapshot();
  assert.ok(snapshotStorage.objects.size > 0);
  await store.group.backup(archive);
  await store.close();
  const kinds = [];
  for await (const { kind } of events) kinds.push(kind);
  assert.ok(kinds.some((kind) => kind.startsWith('snapshot')), String(kinds));
  assert.throws(() => store.group, { code: 'CLOSED' });
  await assert.rejects(store.get('k'), { code: 'CLOSED' });
  const restored = await openStore(t, folder(t), { groupId: 7, restoreFrom: archive });
  assert.equal(String((await restored.get('k')).value), 'v');
});

test('a store shares a node with groups, can be attached to, and closes with it', async (t) => {
  const path = folder(t);
  const node = await openNode(path);
  const group = await startAlone(node, new Recorder());
  const options = { groupId: 2, initialMembers: [{ nodeId: 1, address: '127.0.0.1:0' }] };
  const first = await node.startStore(options);
  await first.waitReady(support.TIMEOUT_MS);
  await first.put('k', 'v');
  await assert.rejects(node.startStore(options), { code: 'GROUP_EXISTS' });
  await first.close();
  await group.propose('the node is still open');

  const store = await node.startStore(options);
  const attached = await Store.attach(join(path, 'node-1'), 2);
  cleanup(t, () => attached.close());
  assert.equal(String((await attached.get('k')).value), 'v');
  assert.throws(() => attached.group, { code: 'NOT_FOUND' });
  assert.match(await attached.metrics(), /libraft_store_keys\{.*\} 1/);
  assert.deepEqual(Object.keys(await attached.health()), ['healthy', 'canStop', 'problems']);

  const lock = await store.ref().lock('l');
  const waiting = errorOf((await store.watch({ key: 'k' })).next());
  await node.close();
  await lock.lost();
  assert.equal((await waiting).code, 'CLOSED');
});
