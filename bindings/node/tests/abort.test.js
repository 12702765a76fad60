'use strict';

// Calls that an AbortSignal ends.

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { getEventListeners } = require('node:events');
const { existsSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { promisify } = require('node:util');
const libraft = require('libraft');
const { Cluster } = require('libraft/testing');
const support = require('./support.js');

const { TIMEOUT_MS, MemoryStorage, Recorder, alone, cleanup, errorOf, eventually } = support;
const { folder, openNode, openStore, storeOptions } = support;
const { DirectoryStorage, LibraftError, Node, Operation, Store } = libraft;

const listeners = (signal) => getEventListeners(signal, 'abort').length;
const FACTORY = { start: () => new Recorder(), delete() {} };

/** A node whose groups never get a leader, so that their calls wait. */
async function leaderless(t) {
  const path = folder(t);
  const node = await openNode(path);
  const initialMembers = [node.status(), (await openNode(path, 2n)).status()];
  const options = (groupId) => ({ groupId, initialMembers, proposalTimeoutMs: TIMEOUT_MS });
  const group = await node.startGroup(options(1), new Recorder());
  const store = await node.startStore(options(2));
  const catalog = await node.startCatalog(options(3), FACTORY);
  return { path, node, group, store, catalog, options };
}

/** The calls that end at once, by their outcome if they have begun. Each takes the options. */
function callsOf({ path, node, group, store, catalog }) {
  const archive = new MemoryStorage();
  const rejected = [
    (o) => group.waitReady(o),
    (o) => group.waitReady(TIMEOUT_MS, o),
    (o) => group.waitForRoom(o),
    (o) => group.readIndex(o),
    async (o) => group.events(o).next(),
    (o) => catalog.waitReady(o),
    (o) => catalog.listGroups(o),
    (o) => libraft.findBackup(archive, 1, o),
    (o) => libraft.listBackups(archive, o),
    (o) => store.tryLock('l', o),
    (o) => store.waitReady(o),
    (o) => store.get('k', o),
    (o) => store.range({ key: 'k', ...o }),
    (o) => store.watch({ key: 'k', ...o }),
    (o) => store.changes({ key: 'k', after: 1, ...o }),
    (o) => store.lock('l', o),
    (o) => store.withLock('l', o, () => undefined),
    (o) => store.holder('l', o),
    (o) => store.leaseInfo(1, o),
    (o) => store.setLimits({ historyMs: 1 }, o),
    ...['revision', 'leases', 'status', 'health', 'metrics'].map((name) => (o) => store[name](o)),
  ];
  const unknown = [
    (o) => group.propose('x', o),
    (o) => group.propose(Buffer.alloc(100_000), o),
    (o) => group.proposeBatch(['x'], o),
    (o) => group.changeMembership([{ kind: 'remove', nodeId: 2 }], o),
    (o) => group.transferLeadership(2, o),
    (o) => group.takeSnapshot(o),
    (o) => group.backup(archive, o),
    (o) => node.drain(o),
    (o) => node.forgetGroup(9, o),
    (o) => catalog.createGroup({ groupId: 9, members: [1] }, o),
    (o) => catalog.moveReplica(9, 1, 2, o),
    (o) => catalog.setMembers(9, [1], o),
    (o) => catalog.deleteGroup(9, o),
    (o) => libraft.removeBackup(archive, 1, 1, o),
    (o) => libraft.pruneBackups(archive, o),
    (o) => Store.attach(join(path, 'node-1'), 2, o),
    (o) => store.put('k', 'v', o),
    (o) => store.delete('k', o),
    (o) => store.deleteRange({ prefix: '', ...o }),
    (o) => store.compareAndSet('k', null, 'v', o),
    (o) => store.increment('k', 1, o),
    (o) => store.txn({ then: [Operation.delete('k')], ...o }),
    (o) => store.compact(1, o),
    (o) => store.lease(1000, o),
    (o) => store.renewLease(1, o),
    (o) => store.revokeLease(1, o),
  ];
  return { rejected, unknown };
}

async function assertAborted(promise, signal, outcome, what) {
  const error = await errorOf(promise);
  assert.deepEqual(
    [error instanceof LibraftError, error.name, error.code, error.outcome, error.retriable],
    [true, 'AbortError', 'ABORT_ERR', outcome, false],
    `${what}: ${error.message} (${error.outcome})`,
  );
  assert.equal(error.cause, signal.reason);
}

test('an abort ends every call that waits, and says whether it may take effect', async (t) => {
  for (const [outcome, calls] of Object.entries(callsOf(await leaderless(t)))) {
    for (const call of calls) {
      const controller = new AbortController();
      const { signal } = controller;
      const pending = call({ signal });
      controller.abort(new Error('enough'));
      await assertAborted(pending, signal, outcome, call);
      assert.equal(listeners(signal), 0, String(call));
    }
  }
});

test('every call refuses an aborted signal, a misspelt option, and what is no signal', async (t) => {
  const all = await leaderless(t);
  const { path, node, options } = all;
  const signal = AbortSignal.abort();
  const starts = [
    (o) => Node.open({ cluster: 'tests', nodeId: 3, directory: join(path, 'node-3') }, o),
    (o) => Store.open(storeOptions(path), o),
    (o) => node.startGroup(options(4), new Recorder(), o),
    (o) => node.startStore(options(5), o),
    (o) => node.startCatalog(options(6), FACTORY, o),
    (o) => Cluster.open((it) => it.startStore(), { directory: path, size: 1, ...o }),
  ];
  for (const call of [...Object.values(callsOf(all)).flat(), ...starts]) {
    await assertAborted(call({ signal }), signal, 'rejected', call);
    assert.match((await errorOf(call({ singal: signal }))).message, /there is no `singal`/);
    assert.match((await errorOf(call({ signal: true }))).message, /must be an AbortSignal/);
  }
  await assertAborted(new DirectoryStorage(path).put('a', Buffer.of(1), signal), signal, 'rejected');
});

test('a signal in the wrong place is refused, and an inherited one is used', async (t) => {
  const { group, store } = await leaderless(t);
  const controller = new AbortController();
  const { signal } = controller;
  assert.match((await errorOf(group.propose('x', signal))).message, /such as \{ signal \}/);
  assert.match((await errorOf(group.waitReady({}, { signal }))).message, /too many arguments/);
  for (const name of ['range', 'deleteRange', 'txn', 'watch', 'changes']) {
    assert.match((await errorOf(store[name]({ key: 'k' }, { signal }))).message, /too many arguments/);
  }
  assert.throws(() => Operation.range({ key: 'k', signal }), /there is no `signal`/);
  controller.abort();
  await assertAborted(group.propose('x', controller), signal, 'rejected');
});

test('a proposal is applied if it was aborted after the call, but not if before', async (t) => {
  const machine = new Recorder();
  const { group } = await alone(t, machine);
  const controller = new AbortController();
  const { signal } = controller;
  const after = errorOf(group.propose('after', { signal }));
  controller.abort();
  const before = errorOf(group.propose('before', { signal }));
  // It gets its own result, not that of the aborted call.
  assert.equal(String((await group.propose('last')).result), '2');
  assert.deepEqual(machine.texts, ['after', 'last']);
  assert.deepEqual([(await after).outcome, (await before).outcome], ['unknown', 'rejected']);
});

test('calls share one listener of a signal, and leave none behind', async (t) => {
  const { node, group } = await alone(t, new Recorder());
  const { signal } = new AbortController();
  const proposals = Array.from({ length: 100 }, () => group.propose('x', { signal }));
  assert.equal(listeners(signal), 1);
  await Promise.all([...proposals, errorOf(node.forgetGroup(9, { signal }))]);
  await group.backup(new MemoryStorage(), { signal });
  await group.events({ signal }).return();
  assert.equal(listeners(signal), 0);
  const events = group.events({ signal });
  await node.close({ signal });
  for await (const _ of events);
  assert.equal(listeners(signal), 0);
});

test('an abort reaches a call although another listener stops the event', async (t) => {
  const lock = await (await openStore(t)).lock('l');
  const controller = new AbortController();
  controller.signal.addEventListener('abort', (event) => event.stopImmediatePropagation());
  const lost = lock.lost({ signal: controller.signal });
  controller.abort();
  await Promise.all([assertAborted(lost, controller.signal, 'rejected', 'lost'), lock.unlock()]);
});

test('a lock keeps nothing of an aborted wait for its loss', async (t) => {
  const lock = await (await openStore(t)).lock('l');
  const abortedWait = async () => {
    const [controller, reason] = [new AbortController(), {}];
    const lost = errorOf(lock.lost({ signal: controller.signal }));
    controller.abort(reason);
    await lost;
    return new WeakRef(reason);
  };
  const reason = await abortedWait();
  require('node:v8').setFlagsFromString('--expose-gc');
  const collect = require('node:vm').runInNewContext('gc');
  await eventually('it is collected', () => collect() ?? reason.deref() === undefined);
});

test('a node, store or lease that arrives after an abort is released', async (t) => {
  const abort = async (call) => {
    const controller = new AbortController();
    const pending = call({ signal: controller.signal });
    controller.abort();
    await assertAborted(pending, controller.signal, 'unknown', call);
  };
  const store = await openStore(t);
  await store.waitReady();
  const { appliedIndex } = await store.status();
  await abort((o) => store.lease(60_000, o));
  await eventually('it is granted and released', async () => {
    const now = await store.status();
    return now.appliedIndex >= appliedIndex + 2n && now.leases === 0;
  });
  const records = [];
  libraft.setLogger((record) => records.push(record));
  t.after(() => libraft.setLogger(null));
  const path = folder(t);
  const options = { cluster: 'tests', nodeId: 1, directory: join(path, 'node-1'), segmentBytes: 1 << 20 };
  for (const Opened of [Node, Store]) {
    records.length = 0;
    await abort((o) => Opened.open(options, o));
    await eventually('it opens', () => records.some((it) => it.fields.directory === options.directory));
    await (await eventually('it closes', () => openNode(path).catch(() => false))).close();
  }
});

test('an aborted signal does not prevent a release', async (t) => {
  const signal = AbortSignal.abort();
  const store = await openStore(t);
  const [lock, lease] = [await store.lock('l'), await store.lease(60_000)];
  await assertAborted(lock.lost({ signal }), signal, 'rejected');
  await assertAborted(lease.renew({ signal }), signal, 'rejected');
  await assertAborted(lock.unlock({ signal }), signal, 'unknown');
  await assertAborted(lease.revoke({ signal }), signal, 'unknown');
  await eventually('both end', async () => (await store.leases()).length === 0);
  await assertAborted(store.close({ signal }), signal, 'unknown');
  const { path, node, group } = await alone(t, new Recorder());
  await assertAborted(group.stop({ signal }), signal, 'unknown');
  await assertAborted(node.close({ signal }), signal, 'unknown');
  await eventually('it closes', () => openNode(path).catch(() => false));
});

test('an abort ends the waits of a test cluster', async (t) => {
  const cluster = await Cluster.open((node) => node.startStore(), { directory: folder(t), size: 2 });
  cleanup(t, () => cluster.close());
  await cluster.stop([1, 2]);
  await cluster.start(1);
  for (const call of [(o) => cluster.waitReady(o), (o) => cluster.leader(1, o)]) {
    const controller = new AbortController();
    const pending = call({ signal: controller.signal });
    controller.abort();
    await assertAborted(pending, controller.signal, 'rejected', call);
  }
  assert.match((await errorOf(cluster.start(2, { wiat: false }))).message, /there is no `wiat`/);
});

test('an aborted call does not keep the process alive', async (t) => {
  const program = `(async () => {
    const { Node } = require('libraft');
    const node = await Node.open({ cluster: 'tests', nodeId: 1, directory: process.argv[1] });
    const group = await node.startGroup({ groupId: 1 }, new (require('./support.js').Recorder)());
    const controller = new AbortController();
    group.waitReady(3_600_000, controller).catch((error) => console.log(error.name));
    controller.abort();
  })()`;
  const options = { cwd: __dirname, timeout: TIMEOUT_MS };
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program, folder(t)], options);
  assert.equal(stdout, 'AbortError\n');
});

test('a signal after the options of a call is refused, and not ignored', async (t) => {
  const [store, o] = [await openStore(t), { signal: AbortSignal.abort() }];
  const calls = [
    () => store.put('k', '1', {}, o),
    () => store.get('k', {}, o),
    () => store.deleteRange({ prefix: 'k' }, null, o),
    () => store.waitReady(1000, {}, o),
    () => store.group.propose('x', undefined, o),
    () => store.delete('k', {}, o),
    () => store.compareAndSet('k', null, '1', {}, o),
    () => store.increment('k', 1, {}, o),
    () => store.lease(60_000, {}, o),
    () => store.lock('l', {}, o),
    () => store.tryLock('l', {}, o),
    () => store.withLock('l', {}, o, () => {}),
    () => libraft.findBackup(new MemoryStorage(), 1, {}, o),
    () => Cluster.open(() => {}, {}, o),
  ];
  for (const call of calls) assert.match((await errorOf(call())).message, /too many arguments/, `${call}`);
});

test('withLock does not wait for its unlock after an abort', async (t) => {
  const start = (node) => node.startStore({ proposalTimeoutMs: 10 * TIMEOUT_MS });
  const cluster = await Cluster.open(start, { directory: folder(t), size: 2 });
  cleanup(t, () => cluster.close());
  const controller = new AbortController();
  const work = async () => {
    await cluster.stop(2);
    controller.abort();
    return 'done';
  };
  let result;
  void cluster.get(1).withLock('l', { signal: controller.signal }, work).then((it) => (result = it));
  assert.equal(await eventually('it returns', () => result), 'done');
});

test('an open that follows an aborted one runs the node itself', async (t) => {
  for (const Opened of [Node, Store]) {
    const options = { cluster: 'tests', nodeId: 1, directory: join(folder(t), 'node-1'), segmentBytes: 1 << 20 };
    const controller = new AbortController();
    const aborted = errorOf(Opened.open(options, { signal: controller.signal }));
    controller.abort();
    // Blocks the event loop, so that the abandoned node opens and is not closed yet.
    const deadline = Date.now() + TIMEOUT_MS;
    while (!existsSync(join(options.directory, 'identity'))) assert.ok(Date.now() < deadline);
    const opened = await Opened.open(options);
    await aborted;
    (Opened === Store ? opened.group : opened).status();
    await opened.close();
  }
});

test('an aborted read of an archive cancels the call of the storage', async () => {
  for (const read of [libraft.listBackups, (archive, o) => libraft.findBackup(archive, 1, o)]) {
    const [archive, controller] = [new MemoryStorage(), new AbortController()];
    let given;
    archive.list = archive.get = (name, signal) => new Promise(() => (given = signal));
    const reading = read(archive, { signal: controller.signal });
    await eventually('the storage is called', () => given);
    controller.abort();
    await assertAborted(reading, controller.signal, 'rejected');
    await eventually('its call is cancelled', () => given.aborted);
  }
});

test('a tryLock that is aborted during its delivery holds nothing after a close', async (t) => {
  const options = storeOptions(folder(t));
  const store = await Store.open(options);
  await store.waitReady();
  await store.put('k', 'v');
  const [controller, before] = [new AbortController(), store.group.status().appliedIndex];
  const trying = errorOf(store.tryLock('l', { ttlMs: 60_000, signal: controller.signal }));
  // The lease and the key, while the event loop is busy.
  while (store.group.status().appliedIndex < before + 2n);
  controller.abort();
  await trying;
  await store.close();
  const again = await Store.open(options);
  assert.equal(await again.holder('l').finally(() => again.close()), undefined);
});
