// A storage with one file for each object, in an existing folder.

import { randomUUID } from 'node:crypto';
import { open, readFile, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';

export class FolderStorage {
  constructor(folder) {
    this.folder = folder;
  }

  async put(name, data) {
    const temporary = join(this.folder, `${randomUUID()}.new`);
    try {
      await synced(temporary, 'wx', (file) => file.writeFile(data));
      await rename(temporary, this.#path(name));
    } finally {
      await rm(temporary, { force: true });
    }
  }

  async get(name) {
    try {
      return await readFile(this.#path(name));
    } catch (error) {
      if (error.code === 'ENOENT') return undefined;
      throw error;
    }
  }

  remove(name) {
    return rm(this.#path(name), { force: true });
  }

  async list(prefix) {
    const names = (await readdir(this.folder)).map((file) => file.replaceAll('_', '/'));
    return names.filter((name) => name.startsWith(prefix));
  }

  sync() {
    return synced(this.folder, 'r');
  }

  // No name has an underscore.
  #path(name) {
    return join(this.folder, name.replaceAll('/', '_'));
  }
}

async function synced(path, flags, write) {
  const file = await open(path, flags);
  try {
    await write?.(file);
    await file.sync();
  } finally {
    await file.close();
  }
}
