'use strict';

// Watches as async iterators, and the ways to end their waits.

const assert = require('node:assert/strict');
const { getEventListeners } = require('node:events');
const test = require('node:test');
const { Operation } = require('libraft');
const { TIMEOUT_MS, collectGarbage, errorOf, eventually, folder } = require('./support.js');
const { openNode, openStore } = require('./support.js');

const DONE = { value: undefined, done: true };

function watchers(store, count) {
  return eventually(`${count} watchers`, async () => (await store.status()).watchers === count);
}

test('a watch has the changes that follow it, and `break` closes it', async (t) => {
  const store = await openStore(t);
  await store.put('flags/a', 'old');
  const prefix = Buffer.from('flags/');
  const watch = await store.watch({ prefix });
  prefix.fill(0);
  await store.put('flags/a', 'new');
  await store.put('other', '');
  await store.delete('flags/a');
  const seen = [];
  for await (const event of watch) {
    const { kind, key, value, revision, item, previous } = event;
    seen.push(`${kind} ${key} ${value} ${revision} ${item.version} ${previous.value}`);
    assert.equal(JSON.parse(JSON.stringify(event)).previous.createRevision, 2);
    if (kind === 'delete') break;
  }
  assert.deepEqual(seen, ['put flags/a new 3 2 old', 'delete flags/a  5 0 new']);
  await store.put('flags/a', 'late');
  assert.deepEqual([await watch.next(), watch.revision], [DONE, 5n]);
});

test('a loop can iterate over the promise of a watch', async (t) => {
  const store = await openStore(t);
  await store.put('k', 'v');
  let first;
  for await (first of store.watch({ key: 'k', after: 0 })) break;
  assert.deepEqual([first.revision, first.previous], [2n, undefined]);
});

test('the revision of a watch never passes an event that it has not returned', async (t) => {
  const store = await openStore(t);
  await store.put('a', '');
  await store.txn({ then: [Operation.put('b', ''), Operation.put('c', '')] });
  const watch = await store.watch({ prefix: '', after: 1n });
  const revisions = [watch.revision];
  for (let i = 0; i < 2; i++) await watch.next().then(() => revisions.push(watch.revision));
  watch.close();
  assert.deepEqual([...revisions, watch.revision], [1n, 2n, 2n, 2n]);
});

test('calls of next that overlap get the events in order, each once', async (t) => {
  const store = await openStore(t);
  const watch = await store.watch({ key: 'k' });
  const calls = [1, 2, 3].map(() => watch.next());
  await watchers(store, 1);
  await collectGarbage();
  for (let i = 0; i < 3; i++) await store.increment('k');
  const values = (await Promise.all(calls)).map(({ value: event }) => String(event.value));
  assert.deepEqual(values, ['1', '2', '3']);
});

test('closing a watch ends its loop and its wait in the store', async (t) => {
  const store = await openStore(t);
  for (const end of ['close', 'return', Symbol.asyncDispose]) {
    const watch = await store.watch({ key: 'k' });
    const waiting = watch.next();
    await watchers(store, 1);
    await watch[end]();
    assert.deepEqual(await waiting, DONE);
    await watchers(store, 0);
  }
});

test('a signal ends a watch and `changes` with its reason, and keeps no listener', async (t) => {
  const store = await openStore(t);
  const controller = new AbortController();
  const { signal } = controller;
  const watch = await store.watch({ key: 'k', signal });
  await store.put('k', 'v');
  await watch.next();
  assert.equal(getEventListeners(signal, 'abort').length, 0);
  const waits = [watch.next(), store.changes({ key: 'k', after: 2, signal })].map(errorOf);
  await watchers(store, 2);
  controller.abort(new Error('enough'));
  for (const error of await Promise.all(waits)) assert.equal(error.cause, signal.reason);
  await watchers(store, 0);
  assert.deepEqual(await watch.next(), DONE);
  assert.equal((await errorOf(store.watch({ key: 'k', signal }))).cause, signal.reason);
});

test('changes returns the history, or nothing after its timeout', async (t) => {
  const store = await openStore(t);
  await store.put('k', 'v');
  await store.put('other', 'v');
  const { events, revision } = await store.changes({ key: 'k', after: 1 });
  assert.deepEqual([events.map((event) => event.revision), revision], [[2n], 3n]);
  const none = await store.changes({ key: 'k', after: 2, timeoutMs: 1 });
  assert.deepEqual(none, { events: [], revision: 3n });
});

test('the same watch continues without a gap after its member had no leader', async (t) => {
  const path = folder(t);
  const nodes = [await openNode(path, 1n), await openNode(path, 2n)];
  const initialMembers = nodes.map((node) => node.status());
  const options = { groupId: 1, initialMembers, proposalTimeoutMs: TIMEOUT_MS };
  const [store, other] = await Promise.all(nodes.map((node) => node.startStore(options)));
  const watch = await store.watch({ key: 'k' });
  await other.close();
  const loop = async () => {
    for await (const { value } of watch) return String(value);
  };
  await assert.rejects(loop(), { code: 'NO_LEADER', retriable: true });
  await nodes[1].startStore(options);
  await store.put('k', 'first', { idempotencyKey: '1' });
  await store.put('k', 'second', { idempotencyKey: '2' });
  assert.equal(await loop(), 'first');
});

test('a watch reports compacted history or a closed store, and then ends', async (t) => {
  const store = await openStore(t);
  for (let i = 0; i < 3; i++) await store.increment('k');
  await store.compact(4);
  const behind = await store.watch({ key: 'k', after: 1 });
  await assert.rejects(behind.next(), { code: 'COMPACTED' });
  const current = await store.watch({ key: 'k' });
  const waiting = errorOf(current.next());
  await store.close();
  assert.equal((await waiting).code, 'CLOSED');
  assert.deepEqual([await behind.next(), await current.next()], [DONE, DONE]);
});
