'use strict';

// Leases and locks: scopes, signals, and the garbage collector.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const test = require('node:test');
const { Operation } = require('libraft');
const { block, collectGarbage, errorOf, eventually, openStore } = require('./support.js');

/** Long enough that nothing expires during a test. */
const LONG = { ttlMs: 60_000 };

function queued(store, name, count) {
  const isThere = async () => (await store.range({ prefix: `${name}/` })).count === count;
  return eventually(`the lock ${name} has ${count} keys`, isThere);
}

test('withLock runs one callback at a time, and unlocks also when it throws', async (t) => {
  const store = await openStore(t);
  const tokens = [];
  const work = async (lock) => {
    const count = Number((await store.get('count'))?.value ?? 0) + 1;
    await store.put('count', String(count));
    tokens.push(lock.token);
    if (count === 2) throw new Error('planned');
    return count;
  };
  const calls = [1, 2, 3, 4].map(() => store.withLock('l', LONG, work).catch((it) => it.message));
  assert.deepEqual((await Promise.all(calls)).sort(), [1, 3, 4, 'planned']);
  assert.ok(tokens.every((token, i) => i === 0 || token > tokens[i - 1]));
  assert.deepEqual([await store.holder('l'), await store.leases()], [undefined, []]);
  assert.equal(JSON.parse(JSON.stringify(await store.withLock('l', () => store.leases()))).length, 1);
  assert.equal(await store.withLock('l', () => store.close().then(() => 'done')), 'done');
});

test('a lock shows its holder, owns keys, and guards writes until its scope ends', async (t) => {
  const store = await openStore(t);
  const lock = await store.tryLock('l', { ...LONG, value: 'me' });
  const { key, value, createRevision, lease } = await store.holder('l');
  assert.deepEqual([key, createRevision, lease], [lock.key, lock.token, lock.leaseId]);
  assert.equal(String(value), 'me');
  assert.equal(await store.tryLock('l'), undefined);
  await assert.rejects(store.lock('l', { timeoutMs: 20 }), { code: 'TIMEOUT' });
  const txn = { compares: [lock.guard], then: [Operation.put('k', '', lock)] };
  assert.equal((await store.txn(txn)).succeeded, true);
  assert.ok(lock.validForMs > 10_000 && !lock.signal.aborted);
  const disposed = lock[Symbol.asyncDispose]();
  assert.deepEqual([lock.signal.reason.code, lock.validForMs], ['LEASE_LOST', 0]);
  await disposed;
  assert.deepEqual([(await store.txn(txn)).succeeded, await store.get('k')], [false, undefined]);
  assert.equal(await lock.unlock(), false);
});

test('a holder is told when its lock is taken away', async (t) => {
  const store = await openStore(t);
  const lock = await store.lock('l', LONG);
  const aborted = once(lock.signal, 'abort');
  await store.revokeLease(lock.leaseId);
  await Promise.all([lock.lost(), aborted]);
  assert.equal(await lock.unlock(), false);
});

test('an aborted call leaves the queue of the lock', async (t) => {
  const store = await openStore(t);
  const controller = new AbortController();
  const options = { ...LONG, signal: controller.signal };
  const held = await store.lock('l', options);
  const waiting = errorOf(store.lock('l', options));
  await queued(store, 'l', 2);
  controller.abort();
  assert.equal((await waiting).name, 'AbortError');
  await queued(store, 'l', 1);
  assert.equal((await errorOf(store.lock('free', options))).name, 'AbortError');
  assert.equal(await held.unlock(), true);
});

test('a lock that races with an abort is either delivered or released', async (t) => {
  const store = await openStore(t);
  const controller = new AbortController();
  await store.waitReady();
  const { appliedIndex } = store.group.status();
  const call = store.lock('l', { ...LONG, signal: controller.signal });
  // After two entries the call has the lock, which cannot be delivered while this thread blocks.
  do block(50);
  while (store.group.status().appliedIndex < appliedIndex + 2n);
  controller.abort();
  await call.then((lock) => lock.unlock(), (error) => assert.equal(error.name, 'AbortError'));
  await queued(store, 'l', 0);
});

test('the garbage collector releases no lock, and ends no wait for one', async (t) => {
  const store = await openStore(t);
  await store.lock('l', { ...LONG, value: 'first' });
  const waiting = store.lock('l', LONG);
  await queued(store, 'l', 2);
  for (let i = 0; i < 3; i++) await collectGarbage();
  // A release would be ahead of this write.
  await store.put('k', '');
  const holder = await store.holder('l');
  assert.equal(String(holder.value), 'first');
  await store.revokeLease(holder.lease);
  assert.equal(await (await waiting).unlock(), true);
});

test('a lease outlives its references, but not its scope', async (t) => {
  const store = await openStore(t);
  const { id, signal } = await store.lease(60_000);
  await collectGarbage();
  const scoped = await store.lease(60_000);
  await scoped[Symbol.asyncDispose]();
  assert.deepEqual([await store.leases(), signal.aborted, scoped.signal.aborted], [[id], false, true]);
});
