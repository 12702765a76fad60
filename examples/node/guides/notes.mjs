// A state that consists of files, with its snapshots in our own storage. Each run adds a file.
// Create the folder notes-snapshots first.

import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { Node } from 'libraft';
import { FolderStorage } from './folder-storage.mjs';

const FOLDER = 'notes-state';

async function clear() {
  await rm(FOLDER, { recursive: true, force: true });
  await mkdir(FOLDER);
}

const notes = {
  async apply(entries) {
    for (const { index, data } of entries) await writeFile(`${FOLDER}/${index}`, data);
  },
  async saveSnapshot(writable) {
    await writable.writeFolder(FOLDER);
  },
  async restoreSnapshot(readable) {
    await clear();
    await readable.readFolder(FOLDER);
  },
};

const options = { cluster: 'notes', nodeId: 1, directory: 'notes-data' };
options.snapshotStorage = new FolderStorage('notes-snapshots');
const node = await Node.open(options);
await clear(); // libraft rebuilds the state from a snapshot and the log
const group = node.startGroup({ groupId: 1, initialMembers: { 1: '127.0.0.1:0' } }, notes);
await group.propose('a note');
await group.takeSnapshot();
console.log(`notes: ${(await readdir(FOLDER)).length}`);
await node.close();
