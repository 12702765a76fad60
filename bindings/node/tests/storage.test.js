'use strict';

// Storages that a program supplies for its snapshots, and how a node handles their failures.

const assert = require('node:assert/strict');
const { readdirSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { DirectoryStorage, Node, findBackup } = require('libraft');
const { MemoryStorage, Recorder, collectGarbage, errorOf } = require('./support.js');
const { eventually, folder, openNode, startAlone } = require('./support.js');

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
    ['put', () => Promise.reject(new RangeError('no bucket')), /`put` .*RangeError: no bucket\n\s+at /],
    ['put', () => { throw 'just a text'; }, /just a text/],
    ['sync', () => { throw new Error('no sync'); }, /`sync` .*no sync/],
  ]) {
    storage[method] = replacement;
    const error = await errorOf(group.takeSnapshot());
    assert.match(error.message, message);
    assert.equal((await group.propose('b')).result.length, 1);
    delete storage[method];
  }
  await group.takeSnapshot();
});

test('a storage is forgotten with its node', async (t) => {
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
  await eventually('the storage is collected', async () => {
    await collectGarbage();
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

test('an address is a storage, unless its scheme is unknown', async (t) => {
  const directory = join(folder(t), 'snapshots');
  const path = await saved(t, directory);
  assert.deepEqual((await openWith(path, new DirectoryStorage(directory))).machine.texts, ['a']);
  assert.match((await errorOf(findBackup('s3://', 1n))).message, /a storage in S3/);
  assert.match((await errorOf(findBackup('gs://bucket', 1n))).message, /is not a folder/);
  assert.throws(() => new DirectoryStorage('s3://bucket'), /is not a folder/);
});

test('a list may have more names than were asked for', async (t) => {
  const storage = new MemoryStorage();
  storage.objects.set('x', Buffer.from('of somebody else'));
  storage.list = () => storage.objects.keys();
  const path = await saved(t, storage);
  assert.ok(storage.objects.has('x'));
  assert.deepEqual((await openWith(path, storage)).machine.texts, ['a']);
});
