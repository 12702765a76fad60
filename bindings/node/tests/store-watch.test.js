'use strict';

// Watches as async iterators, and the ways to end their waits.

const assert = require('node:assert/strict');
const { getEventListeners } = require('node:events');
const test = require('node:test');
const { Store, generateClientKey, generateClusterKey } = require('libraft');
const { cleanup, errorOf, eventually, openStore, storeOptions } = require('./support.js');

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
    const { kind, item, previous } = event;
    seen.push(`${kind} ${item.key} ${item.value} ${item.modRevision} ${item.version} ${previous.value}`);
    assert.equal(JSON.parse(JSON.stringify(event)).previous.createRevision, 2);
    if (kind === 'delete') break;
  }
  assert.deepEqual(seen, ['put flags/a new 3 2 old', 'delete flags/a  5 0 new']);
  await store.put('flags/a', 'late');
  assert.deepEqual([await watch.next(), watch.revision], [DONE, 5n]);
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
  const watch = await store.watch('k', { signal });
  await store.put('k', 'v');
  await watch.next();
  assert.equal(getEventListeners(signal, 'abort').length, 0);
  const waits = [watch.next(), store.changes('k', 2, Infinity, { signal })].map(errorOf);
  await watchers(store, 2);
  controller.abort(new Error('enough'));
  for (const error of await Promise.all(waits)) assert.equal(error.cause, signal.reason);
  await watchers(store, 0);
  assert.equal((await errorOf(store.watch('k', { signal }))).cause, signal.reason);
});

test('a watch reports compacted history or a closed store, and then ends', async (t) => {
  const store = await openStore(t);
  for (let i = 0; i < 3; i++) await store.increment('k');
  await store.compact(4);
  const behind = await store.watch('k', { after: 1 });
  await assert.rejects(behind.next(), { code: 'COMPACTED' });
  const current = await store.watch({ key: 'k' });
  const waiting = errorOf(current.next());
  await store.close();
  assert.equal((await waiting).code, 'CLOSED');
  assert.deepEqual([await behind.next(), await current.next()], [DONE, DONE]);
});

test('a client watches a store of another host', async (t) => {
  const clusterKey = generateClusterKey();
  const store = await openStore(t, undefined, { clusterKey, clientsMax: 1 });
  await store.waitReady();
  const key = generateClientKey(clusterKey, storeOptions('').cluster, 'web', 'read', 600_000);
  const client = await Store.connect([store.group.members()[0].address], key);
  cleanup(t, () => client.close());
  const watch = await client.watch({ prefix: 'a' });
  await store.put('a', 'b');
  assert.equal(String((await watch.next()).value.item.key), 'a');
  assert.equal((await errorOf(client.put('a', 'c'))).code, 'PERMISSION_DENIED');
});
