'use strict';

// What keeps a program alive, how it ends, and what stays behind.

const assert = require('node:assert/strict');
const { execFile, spawnSync } = require('node:child_process');
const { once } = require('node:events');
const { readdirSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { Worker } = require('node:worker_threads');
const { Node, Store } = require('libraft');
const { TIMEOUT_MS, MemoryStorage, Recorder, cleanup, collectGarbage, errorOf } = require('./support.js');
const { eventually, folder, libraryThreads, openNode, openStore, startAlone, storeOptions } = require('./support.js');

const WATCH = `const watch = await store.watch({ key: 'k' });`;

/** A program that opens the store in `path`, counts its run, and then runs the code in `rest`. */
function program(path, rest) {
  return `
    const { Store } = require(${JSON.stringify(join(__dirname, '..'))});
    const { parentPort } = require('node:worker_threads');
    (async () => {
      const store = await Store.open(${JSON.stringify(storeOptions(path))});
      await store.increment('runs');
      ${rest}
    })();`;
}

/** Resolves to the exit code or signal of a process, and its output. */
function run(text) {
  return new Promise((resolve) => {
    execFile(process.execPath, ['-e', text], { timeout: TIMEOUT_MS }, (error, stdout, stderr) =>
      resolve([error?.signal ?? error?.code ?? 0, stdout + stderr]),
    );
  });
}

test('a program ends although it has an open store, a lock, a lease or an idle watch', async (t) => {
  const path = folder(t);
  const cases = [
    ['', 0],
    [`(await store.lock('a')).signal.onabort = () => undefined; await store.lease(9000);`, 0],
    [WATCH, 0],
    [`${WATCH} for await (const event of watch.unref());`, 0],
    [`${WATCH} watch.next(); await store.get('k'); watch.unref();`, 0],
    [`store.ref().ref().unref();`, 0],
    [`await store.ref().close(); store.ref();`, 0],
    [
      `(await store.lock('b')).lost(); store.lock('b'); ${WATCH} watch.next();
       for (let i = 0; i < 100; i++) store.put('load', 'x');
       await store.get('k');
       process.exit(3);`,
      3,
    ],
  ];
  for (const [rest, code] of cases) {
    assert.deepEqual(await run(program(path, rest)), [code, ''], rest);
  }
  const store = await openStore(t, path);
  assert.equal(Number((await store.get('runs')).value), cases.length);
});

test('a program stays alive while it waits for the store, or has called ref', async (t) => {
  const path = folder(t);
  // This timer does not keep the process alive, so it fires only if something else does.
  const later = (code) => `setTimeout(() => { console.log('alive'); ${code}; }, 300).unref();`;
  for (const rest of [
    `${WATCH} ${later('store.put("k", "")')} await watch.next();`,
    `${WATCH} ${later('watch.close()')} watch.unref().next(); watch.ref();`,
    `const lock = await store.lock('a'); ${later('lock.unlock()')} await lock.lost();`,
    `const lock = await store.lock('b'); ${later('lock.unlock()')} await store.lock('b');`,
    `store.ref(); ${later('store.close()')}`,
  ]) {
    assert.deepEqual(await run(program(path, rest)), [0, 'alive\n'], rest);
  }
});

test('another thread takes over when the worker that runs the node is terminated', async (t) => {
  const path = folder(t);
  const rest = `
    (await store.watch({ key: 'k' })).next();
    parentPort.postMessage((await store.lock('l', { ttlMs: 2000 })).token);
    store.lock('l', { ttlMs: 2000 });
    for (;;) await store.put('load', 'x');`;
  const worker = new Worker(program(path, rest), { eval: true });
  cleanup(t, () => worker.terminate());
  const [token] = await once(worker, 'message');
  const store = await openStore(t, path);
  assert.throws(() => store.group, { code: 'NOT_FOUND' });
  const changed = (await store.watch({ key: 'runs' })).next();
  const locked = store.lock('l');
  await worker.terminate();
  assert.equal(await store.increment('runs', 1, { idempotencyKey: 'main' }), 2n);
  assert.equal(String((await changed).value.item.value), '2');
  assert.equal(store.group.status().role, 'leader');
  assert.ok((await locked).token > token);
});

test('stores come and go, and no thread, file or object of theirs stays', async (t) => {
  const options = storeOptions(folder(t));
  const files = () => collectGarbage().then(() => readdirSync('/proc/self/fd').length);
  const cycle = async (i) => {
    const [store, second] = [await Store.open(options), await Store.open(options)];
    const [lock, lease] = [await store.lock(`l${i}`), await second.lease(60_000)];
    const watch = await second.watch({ key: 'k' });
    const events = store.group.events();
    const waits = Promise.allSettled([watch.next(), second.lock(`l${i}`), events.next()]);
    const objects = [store, second, store.group, watch, lock.signal, lease.signal];
    await second.close();
    await store.close();
    await waits;
    return objects.map((object) => new WeakRef(object));
  };
  await cycle(0);
  const [before, references] = [await files(), []];
  for (let i = 1; i <= 20; i++) references.push(...(await cycle(i)));
  await eventually('no thread is left', () => libraryThreads() === 0);
  await eventually('no file is left', async () => (await files()) <= before);
  await eventually('no object is left', async () => {
    await collectGarbage();
    return references.every((reference) => reference.deref() === undefined);
  });
});

test('a worker may end, or be terminated, while its storage is asked', async (t) => {
  const path = folder(t);
  const program = (directory, method, rest) => `
    const { parentPort } = require('node:worker_threads');
    const { Node } = require(${JSON.stringify(join(__dirname, '..'))});
    const never = () => new Promise(() => undefined);
    const snapshotStorage = { put: never, get: never, remove: never, list: () => [] };
    snapshotStorage.${method} = () => { ${rest} return never(); };
    const machine = { apply() {}, saveSnapshot: (writable) => void writable.write('x'), restoreSnapshot() {} };
    (async () => {
      const node = await Node.open({
        cluster: 'tests', nodeId: 1n, directory: ${JSON.stringify(directory)}, tickMs: 20, snapshotStorage,
      });
      const initialMembers = [{ nodeId: 1n, address: '127.0.0.1:0' }];
      const group = node.startGroup({ groupId: 1n, initialMembers }, machine);
      await group.waitReady({ timeoutMs: ${TIMEOUT_MS} });
      await group.propose('x');
      await group.takeSnapshot();
    })();`;
  for (const method of ['list', 'put']) {
    for (const rest of ['process.exit(0);', `parentPort.postMessage('asked');`]) {
      const directory = join(path, `${method}-${rest.length}`);
      const worker = new Worker(program(directory, method, rest), { eval: true });
      await once(worker, rest.startsWith('process') ? 'exit' : 'message');
      await worker.terminate();
      await eventually('no thread waits for it', () => libraryThreads() === 0);
      await (await Node.open({ cluster: 'tests', nodeId: 1n, directory })).close();
    }
  }
});

test('a call of a storage that delays the close is aborted', async (t) => {
  const snapshotStorage = new MemoryStorage();
  const node = await openNode(folder(t), 1n, { snapshotStorage });
  const group = await startAlone(node, new Recorder());
  await group.propose('a');
  let aborted;
  snapshotStorage.put = (name, data, signal) => (aborted = once(signal, 'abort'));
  const taken = errorOf(group.takeSnapshot());
  await eventually('the storage is called', () => aborted !== undefined);
  await Promise.all([node.close(), taken]);
  await eventually('the call has ended', () => libraryThreads() === 0);
  await aborted;
});

test('the process exits while callbacks of the catalog run, and others are due', async (t) => {
  const directory = join(folder(t), 'node-1');
  const program = `
    const { Node } = require('libraft');
    (async () => {
      const node = await Node.open({ cluster: 'tests', nodeId: 1, directory: process.argv[1] });
      const initialMembers = [{ nodeId: 1, address: '127.0.0.1:0' }];
      let calls = 0;
      const start = () => (++calls === 3 ? process.exit(3) : new Promise(() => undefined));
      const catalog = node.startCatalog({ groupId: 1, initialMembers }, { start, delete() {} });
      // This runs after the library's own listener, which gives up a close that hangs. Only a close
      // that has ended has removed the socket.
      process.on('exit', () => console.log(fs.readdirSync(process.argv[1]).filter(isSocket).length));
      const isSocket = (name) => fs.statSync(path.join(process.argv[1], name)).isSocket();
      assert.ok(fs.readdirSync(process.argv[1]).some(isSocket));
      for (let groupId = 2; groupId < 50; groupId++) catalog.createGroup({ groupId, members: [1] });
    })();`;
  const options = { cwd: __dirname, encoding: 'utf8', timeout: TIMEOUT_MS };
  const { status, stdout, stderr } = spawnSync(process.execPath, ['-e', program, directory], options);
  assert.deepEqual({ status, stdout, stderr }, { status: 3, stdout: '0\n', stderr: '' });
});
