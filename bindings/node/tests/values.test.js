'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const libraft = require('libraft');
const { collectGarbage, errorOf, folder } = require('./support.js');
const { openNode, openStore, storeOptions } = require('./support.js');

test('the stack of an error leads to the line that made the call', async (t) => {
  const path = folder(t);
  await openNode(path);
  const openAgain = async () => {
    await openNode(path);
  };
  assert.match((await errorOf(openAgain())).stack, /at async openAgain .*values\.test\.js/);
});

test('calling the constructor of a node explains how to open one', () => {
  assert.throws(() => new libraft.Node({ cluster: 'c', nodeId: 1, directory: 'd' }), /await Node\.open/);
});

test('a wrong argument is refused in the words of JavaScript', async (t) => {
  const path = folder(t);
  const store = await openStore(t, path);
  const cycle = [];
  cycle.push(cycle);
  for (const [call, message] of [
    [() => openNode(path, 1, { tickMs: '100' }), /`tickMs` must be an integer/],
    [() => openNode(path, 1, { tick_ms: 100 }), /did you mean `tickMs`/],
    [() => openNode(path, 1, { heartbeatTicks: 10 }), /less than `electionTicks`/],
    [() => openNode(path, 1, { snapshotStorage: { put() {} } }), /needs a method get/],
    [() => store.put('k', Promise.resolve('v')), /class Promise/],
    [() => store.put('k', new Uint16Array(1)), /class Uint16Array/],
    [() => store.put('k', cycle), /not a list/],
    [() => store.increment('k', 2 ** 53), /must be an integer/],
    [() => store.increment('k', 2n ** 128n), /64 bits/],
    [() => store.txn({ then: new Array(1) }), /made by `Operation`/],
    [() => store.get.call(store.group, 'k'), /must be a Store/],
  ]) {
    await assert.rejects(call(), { name: 'LibraftError', code: 'INVALID_ARGUMENT', message });
  }
  assert.equal(await store.revision(), 1n);
});

test('members may be a Map, and a node stays open without a reference', async (t) => {
  const options = { ...storeOptions(folder(t)), members: new Map([[1n, '127.0.0.1:0']]) };
  const store = new WeakRef(await libraft.Store.open(options));
  await store.deref().waitReady();
  await collectGarbage();
  await store.deref().close();
});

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
    version: 2,
    lease: 0n,
  });
  assert.deepEqual((await store.get(Uint8Array.of(0, 255))).value, Buffer.of(0, 255));
  assert.equal(await store.get('other'), undefined);
  assert.deepEqual([await store.delete('größe'), await store.delete('größe')], [true, false]);
});

test('counters have all 64 bits, also in JSON', async (t) => {
  const store = await openStore(t);
  assert.equal(await store.increment('up', 2n ** 63n - 1n), 2n ** 63n - 1n);
  assert.equal(await store.increment('small', -3), -3n);
  const then = [libraft.Operation.increment('down', -(2n ** 63n)), libraft.Operation.get('small')];
  const { results, revision } = JSON.parse(JSON.stringify(await store.txn({ then })));
  assert.deepEqual(results[0], { kind: 'increment', value: '-9223372036854775808' });
  assert.deepEqual([results[1].page.items[0].modRevision, revision], [3, 4]);
});

test('a node without groups is not ready, and says why', async (t) => {
  const node = await openNode(folder(t));
  assert.equal(node.ready(), false);
  const [{ kind, severity, groupId }] = node.health().problems;
  assert.deepEqual([kind, severity, groupId], ['no-groups', 'unready', undefined]);
});
