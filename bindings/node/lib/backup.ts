/** Backups: states of groups in an archive, which is any storage. */

import type { CallOptions } from './abort';
import { ask, query } from './bridge';
import { withJson } from './json';
import { checkFindOptions, refuseSurplus, signalOf, toId, type Id } from './options';
import { checkStorage, type Storage } from './storage';
import { StorageHost } from './storage-host';

/** A backup of a group in an archive. */
export interface Backup {
  /** The group's id. */
  readonly groupId: bigint;
  /** The index of the last entry that the state includes. */
  readonly index: bigint;
  /** The term of that entry. */
  readonly term: bigint;
  /** The length of the state in bytes. */
  readonly bytes: number;
  /**
   * How many bytes of the state were written to the archive, because it did not have them yet. 0 if
   * nothing was applied since an earlier backup, which `backup` then returns.
   */
  readonly writtenBytes: number;
}

/** A backup and its origin. */
export interface ArchivedBackup {
  /** The name of the cluster. */
  readonly cluster: string;
  /** Identifies the formation of the group. */
  readonly formation: string;
  /** When it was created, in seconds since the Unix epoch; 0 if unknown. */
  readonly madeAtSeconds: number;
  /** Its group, index and size. */
  readonly backup: Backup;
}

/** What an archive holds. */
export interface BackupList {
  /** The backups of all formations, by group and oldest first. */
  readonly backups: readonly ArchivedBackup[];
  /** One sentence for each manifest that cannot be read. */
  readonly problems: readonly string[];
}

/** Which backup {@link findBackup} finds. */
export interface FindBackupOptions extends CallOptions {
  /** Only backups whose index is below this one. 0, the default, means no limit. */
  beforeIndex?: Id | undefined;
  /** Reads all of the backup, and checks each block against its name. */
  verify?: boolean | undefined;
}

/**
 * Finds the newest backup of a group. Resolves to `undefined` if there is none. Only the formation
 * that was backed up last counts: {@link listBackups} has all.
 *
 * This needs no node. Rejects with `CORRUPTED`, and then the message names the damaged object; with
 * `NEWER_FORMAT`; with `INVALID_ARGUMENT` if several clusters have backups of such a group in the
 * archive; and with the errors of the archive.
 */
export async function findBackup(
  archive: Storage,
  groupId: Id,
  options: FindBackupOptions = {},
): Promise<Backup | undefined> {
  refuseSurplus('findBackup', arguments[3]);
  const [host, id] = [toArchive(archive), toId('groupId', groupId)];
  const { beforeIndex = 0n, verify = false, signal } = checkFindOptions(options);
  const begin = (call: number) => host.native().findBackup(call, id, beforeIndex, verify);
  const found = await read<Backup | undefined>(host, begin, signal);
  return found && withJson(found);
}

/**
 * Removes the backup of a group at `index`. It is not an error if there is none. The blocks stay in
 * the archive, because other backups may use them. Rejects with the errors of {@link findBackup}.
 */
export async function removeBackup(
  archive: Storage,
  groupId: Id,
  index: Id,
  options?: CallOptions,
): Promise<void> {
  const signal = signalOf('removeBackup', options, arguments[4]);
  const native = toArchive(archive).native();
  const [id, checkedIndex] = [toId('groupId', groupId), toId('index', index)];
  await ask<void>((call) => native.removeBackup(call, id, checkedIndex), { signal });
}

/** Lists all backups in an archive. This needs no node. Rejects with the errors of the archive. */
export async function listBackups(archive: Storage, options?: CallOptions): Promise<BackupList> {
  const signal = signalOf('listBackups', options, arguments[2]);
  const host = toArchive(archive);
  const list = await read<BackupList>(host, (call) => host.native().listBackups(call), signal);
  for (const { backup } of list.backups) withJson(backup);
  return list;
}

/**
 * Frees the space of removed and failed backups, and resolves to the number of blocks removed.
 *
 * This needs no node. Rejects with `BUSY` if a backup or a scheduled prune of this archive is in
 * progress; with `CORRUPTED` or `NEWER_FORMAT` if a manifest cannot be read; and with the errors of
 * the archive.
 */
export async function pruneBackups(archive: Storage, options?: CallOptions): Promise<number> {
  const signal = signalOf('pruneBackups', options, arguments[2]);
  const native = toArchive(archive).native();
  return ask<number>((call) => native.pruneBackups(call), { signal });
}

function toArchive(given: unknown): StorageHost {
  return new StorageHost(checkStorage('the archive', given));
}

/** An abort also cancels the calls of the archive, each of which holds a thread. */
function read<T>(host: StorageHost, begin: (call: number) => void, signal?: AbortSignal) {
  return query<T>(begin, signal).finally(() => host.stop());
}
