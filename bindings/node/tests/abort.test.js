'use strict';

// The options of all calls: a signal and a timeout.

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { getEventListeners } = require('node:events');
const test = require('node:test');
const { promisify } = require('node:util');
const { TIMEOUT_MS, MemoryStorage, Recorder, alone } = require('./support.js');
const { errorOf, eventually, folder, openStore } = require('./support.js');

const listeners = (signal) => getEventListeners(signal, 'abort').length;

test('a signal or a timeout ends each form of call, and wrong options are refused', async (t) => {
  const never = () => new Promise(() => undefined);
  const { group } = await alone(t, Object.assign(new Recorder(), { apply: never }));
  const { commitIndex } = group.status();
  group.propose('never applied').catch(() => undefined);
  await eventually('reads must wait', () => group.status().commitIndex > commitIndex);
  const store = await openStore(t);
  const [lock, watch] = [await store.lock('l', { ttlMs: 60_000 }), await store.watch('k')];
  for (const [call, outcome] of [
    [(options) => group.propose('x', options), 'unknown'],
    [(options) => group.proposeBatch(['x'], options).then(([it]) => Promise.reject(it)), 'unknown'],
    [(options) => group.readIndex(options), 'rejected'],
    [(options) => lock.lost(options), 'rejected'],
    [(options) => store.lock('l', options), 'rejected'],
    [(options) => watch.next(options), 'rejected'],
  ]) {
    const controller = new AbortController();
    const { signal } = controller;
    signal.addEventListener('abort', (event) => event.stopImmediatePropagation());
    const pending = call({ signal, timeoutMs: Infinity });
    controller.abort();
    const aborted = { name: 'AbortError', code: 'CANCELLED', cause: signal.reason };
    await assert.rejects(pending, { ...aborted, outcome });
    await assert.rejects(call({ signal }), { ...aborted, outcome: 'rejected' });
    await assert.rejects(call({ timeoutMs: 10 }), { code: 'TIMEOUT' });
    for (const wrong of [signal, 5, { signal: true }, { timeout: 5 }, { timeoutMs: -1 }]) {
      await assert.rejects(call(wrong), { code: 'INVALID_ARGUMENT' });
    }
  }
  await store.put('k', 'not lost');
  assert.equal(String((await watch.next()).value.item.value), 'not lost');
});

test('an aborted signal does not prevent a release', async (t) => {
  const store = await openStore(t);
  const lock = await store.lock('l', { ttlMs: 60_000 });
  await Promise.allSettled([lock.unlock({ signal: AbortSignal.abort() })]);
  await store.lock('l', { timeoutMs: 30_000 });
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

test('an aborted call does not keep the process alive', async (t) => {
  const program = `(async () => {
    const { Node } = require('libraft');
    const node = await Node.open({ cluster: 'tests', nodeId: 1, directory: process.argv[1] });
    const group = node.startGroup({ groupId: 1 }, new (require('./support.js').Recorder)());
    const controller = new AbortController();
    group.waitReady({ signal: controller.signal }).catch((error) => console.log(error.name));
    controller.abort();
  })()`;
  const options = { cwd: __dirname, timeout: TIMEOUT_MS };
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program, folder(t)], options);
  assert.equal(stdout, 'AbortError\n');
});
