'use strict';

// Storages that a program supplies for its snapshots, and how a node handles their failures.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { readdirSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { Worker } = require('node:worker_threads');
const { DirectoryStorage, Node, findBackup } = require('libraft');
const {
  MemoryStorage,
  Recorder,
  STABLE,
  TIMEOUT_MS,
  errorOf,
  eventually,
  folder,
  libraryThreads,
  openNode,
  startAlone,
  three,
} = require('./support.js');

/** A node that keeps its snapshots in `snapshotStorage`, with a group of its own, ready. */
async function openWith(path, snapshotStorage, machine = new Recorder()) {
  const node = await openNode(path, 1n, { snapshotStorage });
  const group = await startAlone(node, machine, { retainedEntries: 0 });
  return { node, group, machine };
}

/** A folder with a node that has been closed, and whose state is in a snapshot in `storage`. */
async function saved(t, storage) {
  const path = folder(t);
  const { node, group } = await openWith(path, storage);
  await group.propose('a');
  await group.takeSnapshot();
  await node.close();
  return path;
}

test('a node starts again from the snapshot in its storage, and from nowhere else', async (t) => {
  const storage = new MemoryStorage();
  const path = await saved(t, storage);
  assert.ok(storage.objects.size >= 2, 'there is a block and a manifest');
  assert.ok([...storage.objects.values()].every((data) => data instanceof Uint8Array));

  const machine = new Recorder();
  let info;
  machine.restoreSnapshot = (readable) => {
    info = readable.info;
    return Recorder.prototype.restoreSnapshot.call(machine, readable);
  };
  const { group } = await openWith(path, storage, machine);
  assert.deepEqual(machine.texts, ['a']);
  assert.equal(info.index, group.status().snapshotIndex);
  assert.equal(info.bytes, JSON.stringify(['a']).length);
  assert.equal(typeof info.term, 'bigint');
  assert.equal((await group.propose('b')).result.toString(), '2');
});

test('a storage that fails costs the snapshot, whose error has the text, and nothing else', async (t) => {
  const storage = new MemoryStorage();
  const { group } = await openWith(folder(t), storage);
  await group.propose('a');
  for (const [method, replacement, message] of [
    ['put', () => Promise.reject(new RangeError('no bucket')), /put\('.+'\) .*RangeError: no bucket\n\s+at /],
    ['put', () => { throw 'just a text'; }, /just a text/],
    ['sync', () => { throw new Error('no sync'); }, /sync\(\) .*no sync/],
  ]) {
    storage[method] = replacement;
    const error = await errorOf(group.takeSnapshot());
    assert.match(error.message, message);
    assert.equal((await group.propose('b')).result.length, 1);
    delete storage[method];
  }
  await group.takeSnapshot();
});

test('a member whose storage damages or loses its snapshot gets the state of another one', async (t) => {
  const snapshotStorage = new MemoryStorage();
  const { objects } = snapshotStorage;
  const machines = [new Recorder(), new Recorder(), new Recorder()];
  const options = { retainedEntries: 0 };
  const { path, nodes, groups } = await three(t, machines, options, { snapshotStorage });
  let [, , node] = nodes;
  let [, , group] = groups;
  for (const damage of [
    () => objects.forEach((data, name) => name.includes('blocks/') && objects.set(name, data.fill(1))),
    () => objects.clear(),
  ]) {
    await groups[0].propose('x');
    await group.readIndex();
    await group.takeSnapshot();
    await node.close();
    damage();
    await groups[0].takeSnapshot();
    node = await openNode(path, 3n, { ...STABLE, snapshotStorage });
    const machine = new Recorder();
    group = await node.startGroup({ groupId: 1n, ...options }, machine);
    await group.waitReady(TIMEOUT_MS);
    assert.deepEqual(machine.texts, machines[0].texts, String(damage));
  }
});

test('a damaged snapshot that no other member has stops its group, and nothing is deleted', async (t) => {
  const storage = new MemoryStorage();
  const path = await saved(t, storage);
  const get = (name) => Buffer.from(storage.objects.get(name)).fill(1);
  const damaged = Object.assign(new MemoryStorage(), { objects: storage.objects, get });
  const node = await openNode(path, 1n, { snapshotStorage: damaged });
  const machine = new Recorder();
  const group = await node.startGroup({ groupId: 1n }, machine);
  const error = await errorOf(group.waitReady(TIMEOUT_MS));
  assert.equal(error.code, 'CORRUPTED');
  assert.match(error.message, /in the snapshot storage is damaged/);
  assert.deepEqual(machine.texts, []);
  await node.close();
  const again = await openWith(path, storage);
  assert.deepEqual(again.machine.texts, ['a']);
});

test('a get that fails while a machine is being restored is made again', async (t) => {
  const storage = new MemoryStorage();
  const path = await saved(t, storage);
  let failures = 0;
  storage.get = function get(name) {
    if (name.includes('blocks/') && failures === 0) {
      failures += 1;
      throw new Error('503 Service Unavailable');
    }
    return MemoryStorage.prototype.get.call(this, name);
  };
  const { machine } = await openWith(path, storage);
  assert.equal(failures, 1);
  assert.deepEqual(machine.texts, ['a']);
});

test('a restore is retried only after the callback of the failed one has ended', async (t) => {
  const storage = new MemoryStorage();
  const path = await saved(t, storage);
  let failures = 0;
  storage.get = function get(name) {
    if (name.includes('blocks/') && failures++ === 0) throw new Error('503 Service Unavailable');
    return MemoryStorage.prototype.get.call(this, name);
  };
  let failed;
  const hasFailed = new Promise((resolve) => (failed = resolve));
  const machine = Object.assign(new Recorder(), {
    async restoreSnapshot(readable) {
      try {
        await Recorder.prototype.restoreSnapshot.call(this, readable);
      } catch (error) {
        await new Promise((resolve) => failed(resolve));
        this.texts = [];
        throw error;
      }
    },
  });
  const node = await openNode(path, 1n, { snapshotStorage: storage });
  const group = await node.startGroup({ groupId: 1n }, machine);
  const ready = group.waitReady(TIMEOUT_MS);
  const cleanUp = await hasFailed;
  // A library that did not wait would retry after five seconds, and be ready before the clean-up.
  await group.waitReady(7000).catch(() => undefined);
  cleanUp();
  await ready;
  await group.readIndex();
  assert.deepEqual(machine.texts, ['a']);
});

test('a put that never ends holds up neither the group nor the end of the node', async (t) => {
  const storage = new MemoryStorage();
  const { node, group } = await openWith(folder(t), storage);
  await group.propose('a');
  const asked = new Promise((resolve) => {
    storage.put = () => {
      resolve();
      return new Promise(() => undefined);
    };
  });
  const taken = errorOf(group.takeSnapshot());
  await asked;
  assert.equal((await group.propose('b')).result.toString(), '2');
  await node.close();
  const { code, message } = await taken;
  const isClosed = ['CLOSED', 'SAVE_FAILED'].includes(code) || message.includes('the node was closed');
  assert.ok(isClosed, `${code}: ${message}`);
  await eventually('no thread waits for it', () => libraryThreads() === 0);
});

test('a call is aborted when it has taken too long, and when the node closes', async (t) => {
  const storage = new MemoryStorage();
  const { node, group } = await openWith(folder(t), storage);
  await group.propose('a');
  const signals = [];
  storage.put = async (name, data, signal) => {
    signals.push(signal);
    await once(signal, 'abort');
    throw signal.reason;
  };
  // The library waits 30 s.
  assert.match((await errorOf(group.takeSnapshot())).message, /did not answer/);
  await eventually('the first call is aborted', () => signals[0].aborted);
  assert.equal(signals[0].reason.code, 'TIMEOUT');

  // Another state, so that the next call is not for the object of the first.
  await group.propose('b');
  const taken = errorOf(group.takeSnapshot());
  await eventually('another call is made', () => signals.length > 1);
  await node.close();
  assert.ok(signals.every((signal) => signal.aborted));
  await taken;
});

test('a get that never ends does not hold up the end of the node', async (t) => {
  const storage = new MemoryStorage();
  const path = await saved(t, storage);
  const node = await openNode(path, 1n, { snapshotStorage: storage });
  const asked = new Promise((resolve) => {
    storage.get = () => {
      resolve();
      return new Promise(() => undefined);
    };
  });
  const group = await node.startGroup({ groupId: 1n }, new Recorder());
  const ready = errorOf(group.waitReady());
  await asked;
  await node.close();
  assert.equal((await ready).code, 'CLOSED');
  await eventually('no thread waits for it', () => libraryThreads() === 0);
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
      const group = await node.startGroup({ groupId: 1n, initialMembers }, machine);
      await group.waitReady(${TIMEOUT_MS});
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

test('a storage is forgotten with its node', async (t) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  const path = folder(t);
  const use = async () => {
    const snapshotStorage = new MemoryStorage();
    const options = { cluster: 'tests', nodeId: 1n, directory: join(path, 'data'), snapshotStorage };
    const node = await Node.open(options);
    const group = await startAlone(node, new Recorder());
    await group.backup(snapshotStorage);
    await findBackup(snapshotStorage, 1);
    await node.close();
    return new WeakRef(snapshotStorage);
  };
  const storage = await use();
  await eventually('the storage is collected', () => {
    collect();
    return storage.deref() === undefined;
  });
});

test('the ready-made storage keeps snapshots in its directory, also behind one of your own', async (t) => {
  const directory = join(folder(t), 'snapshots');
  const inner = new DirectoryStorage(directory);
  const path = await saved(t, inner);
  assert.ok(readdirSync(directory, { recursive: true }).length > 2);

  const names = [];
  const counting = {
    put: (name, data) => inner.put(name, data),
    get: (name) => names.push(name) && inner.get(name),
    remove: (name) => inner.remove(name),
    list: (prefix) => inner.list(prefix),
    sync: () => inner.sync(),
  };
  const { group, machine } = await openWith(path, counting);
  assert.deepEqual(machine.texts, ['a']);
  assert.ok(names.length > 0);
  await group.takeSnapshot();
});

test('the ready-made storage does what a storage must, and reports errors where it is used', async (t) => {
  const path = folder(t);
  const storage = new DirectoryStorage(join(path, 'new/snapshots'));
  assert.deepEqual(await storage.list('blocks/'), []);
  assert.equal(await storage.get('blocks/a'), undefined);
  await Promise.all(['a', 'b', 'c'].map((name) => storage.put(`blocks/${name}`, Buffer.from(name))));
  await storage.put('blocks/a', Buffer.from('a'));
  await storage.remove('blocks/b');
  await storage.remove('blocks/b');
  await storage.sync();
  assert.deepEqual((await storage.list('blocks/')).sort(), ['blocks/a', 'blocks/c']);
  assert.equal((await storage.get('blocks/c')).toString(), 'c');
  assert.equal((await errorOf(storage.put('blocks/d', 'text'))).code, 'INVALID_ARGUMENT');
  const error = await errorOf(new DirectoryStorage('/proc/none').sync());
  assert.match(error.message, /\/proc\/none/);
});

test('a list may have more names than were asked for', async (t) => {
  const storage = new MemoryStorage();
  storage.objects.set('x', Buffer.from('of somebody else'));
  storage.list = () => storage.objects.keys();
  const path = await saved(t, storage);
  assert.ok(storage.objects.has('x'));
  assert.deepEqual((await openWith(path, storage)).machine.texts, ['a']);
});

test('what is no storage is refused before the node is opened, by name', async (t) => {
  const path = folder(t);
  for (const [snapshotStorage, message] of [
    ['s3://bucket', /^`snapshotStorage` must be a storage, not the string 's3:\/\/bucket'$/],
    [new Map(), /^`snapshotStorage` needs a method put\(\)$/],
    [Object.assign(new MemoryStorage(), { sync: true }), /sync must be a method, not the boolean true$/],
  ]) {
    const error = await errorOf(openNode(path, 1n, { snapshotStorage }));
    assert.equal(error.code, 'INVALID_ARGUMENT');
    assert.match(error.message, message);
  }
});
