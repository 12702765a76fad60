'use strict';

// Backups of groups in an archive, and groups that begin with one.

const assert = require('node:assert/strict');
const { join } = require('node:path');
const test = require('node:test');
const {
  DirectoryStorage,
  findBackup,
  listBackups,
  pruneBackups,
  removeBackup,
} = require('libraft');
const {
  MemoryStorage,
  Recorder,
  alone,
  errorOf,
  eventually,
  folder,
  libraryThreads,
  openNode,
  startAlone,
} = require('./support.js');

test('backups are made while the group runs, and are found and removed without a node', async (t) => {
  const { node, group } = await alone(t, new Recorder());
  for (const archive of [new MemoryStorage(), new DirectoryStorage(join(folder(t), 'archive'))]) {
    assert.equal(await findBackup(archive, 1), undefined);
    await group.propose('a');
    const first = await group.backup(archive);
    assert.equal(first.groupId, 1n);
    assert.equal(first.writtenBytes, first.bytes);
    assert.deepEqual(await group.backup(archive), { ...first, writtenBytes: 0 }, 'nothing is new');
    const { index } = await group.propose('b');
    const second = await group.backup(archive);
    assert.equal(second.index, index);

    assert.deepEqual(await findBackup(archive, 1n, { verify: true }), second);
    assert.deepEqual(await findBackup(archive, 1, { beforeIndex: second.index }), first);
    assert.equal(await findBackup(archive, 2), undefined, 'of another group');
    assert.equal(JSON.parse(JSON.stringify(second)).index, Number(index));
    await removeBackup(archive, 1, second.index);
    assert.deepEqual(await findBackup(archive, 1), first);
  }
  await node.close();
});

test('a scheduled backup is listed, and pruned once it is removed', async (t) => {
  const archive = new MemoryStorage();
  const group = await startAlone(await openNode(folder(t)), new Recorder(), { backupTo: archive });
  await eventually('a backup', () => group.status().backupIndex > 0n);
  await group.propose('a');
  const made = await group.backup(archive);
  const { backups } = await listBackups(archive);
  assert.equal(backups.length, 2);
  assert.deepEqual([backups[1].backup, backups[1].formation], [made, group.status().formation]);
  assert.equal(JSON.parse(JSON.stringify(backups))[1].backup.index, Number(made.index));
  await removeBackup(archive, 1, made.index);
  assert.equal(await pruneBackups(archive), 1);
  archive.objects.set('backups/stray', Buffer.alloc(0));
  assert.match((await listBackups(archive)).problems[0], /backups\/stray/);
});

test('the status has the error of a scheduled backup', async (t) => {
  const backupTo = new MemoryStorage();
  backupTo.list = () => Promise.reject(new Error('no network'));
  const group = await startAlone(await openNode(folder(t)), new Recorder(), { backupTo });
  await eventually('a failure', () => group.status().backupFailure !== undefined);
  assert.ok(group.status().backupFailure instanceof Error);
  assert.match(group.status().backupFailure.message, /no network/);
});

test('a new group begins with the state of a backup, the newest one or another', async (t) => {
  const archive = new MemoryStorage();
  const { group } = await alone(t, new Recorder());
  await group.propose('a');
  const { index } = await group.backup(archive);
  await group.propose('b');
  await group.backup(archive);
  for (const [restoreIndex, texts] of [
    [undefined, ['a', 'b']],
    [index, ['a']],
  ]) {
    const machine = new Recorder();
    const restored = await startAlone(await openNode(folder(t)), machine, {
      restoreFrom: archive,
      restoreIndex,
    });
    assert.deepEqual(machine.texts, texts);
    await restored.propose('c');
  }
});

test('a damaged backup is found by reading all of it, and is no state for a group', async (t) => {
  const archive = new MemoryStorage();
  const { group } = await alone(t, new Recorder());
  await group.propose('a');
  await group.backup(archive);
  const [name, data] = [...archive.objects].find(([name]) => name.includes('blocks/'));
  archive.objects.set(name, Buffer.from(data).fill(1));
  await findBackup(archive, 1);
  const error = await errorOf(findBackup(archive, 1, { verify: true }));
  assert.equal(error.code, 'CORRUPTED');
  assert.ok(error.message.includes(name), error.message);

  const machine = new Recorder();
  const restored = errorOf(startAlone(await openNode(folder(t)), machine, { restoreFrom: archive }));
  assert.ok((await restored).message.includes(name));
  assert.deepEqual(machine.texts, []);
});

test('an archive that fails costs the backup, whose error has the text, and nothing else', async (t) => {
  const { group } = await alone(t, new Recorder());
  const archive = Object.assign(new MemoryStorage(), {
    put: () => Promise.reject(new RangeError('no bucket')),
  });
  await group.propose('a');
  assert.match((await errorOf(group.backup(archive))).message, /put\('.+'\) .*RangeError: no bucket/);
  assert.match((await errorOf(group.backup('s3://bucket'))).message, /^the archive must be a storage, /);
  assert.match((await errorOf(findBackup(archive, 1, { index: 1 }))).message, /no `index`; there are before/);
  delete archive.put;
  await group.backup(archive);
});

test('an archive that never answers holds up neither the group nor its end', async (t) => {
  for (const end of ['stop', 'close']) {
    const { node, group } = await alone(t, new Recorder());
    const archive = new MemoryStorage();
    const asked = new Promise((resolve) => {
      archive.put = () => {
        resolve();
        return new Promise(() => undefined);
      };
    });
    await group.propose('a');
    const error = errorOf(group.backup(archive));
    await asked;
    assert.equal((await group.propose('b')).result.toString(), '2');
    await (end === 'stop' ? group.stop() : node.close());
    assert.match((await error).message, /closed|stopped/);
    await node.close();
    await eventually('no thread waits for it', () => libraryThreads() === 0);
  }
});

test('a group that waits for its backup can be stopped', async (t) => {
  const node = await openNode(folder(t));
  const restoreFrom = new MemoryStorage();
  const asked = new Promise((resolve) => {
    restoreFrom.list = () => {
      resolve();
      return new Promise(() => undefined);
    };
  });
  const options = { groupId: 1, initialMembers: [node.status()], restoreFrom };
  const group = await node.startGroup(options, new Recorder());
  const ready = errorOf(group.waitReady());
  await asked;
  await group.stop();
  assert.equal((await ready).code, 'STOPPED');
  await node.close();
  await eventually('no thread waits for it', () => libraryThreads() === 0);
});
