// The types of streams and buffers are those of Node.js. This line provides them to every program
// that imports the package, whatever its settings are.
/// <reference types="node" preserve="true" />

/**
 * libraft: a program becomes a member of a Raft cluster.
 *
 * Open a {@link Store} for keys, watches and locks. For a {@link StateMachine} of your own, open a
 * {@link Node}, start a {@link Group} on it, and propose entries. The README has complete programs.
 */

import { native } from './native';

export type { CallOptions, WaitOptions } from './abort';
export {
  findBackup,
  listBackups,
  pruneBackups,
  removeBackup,
  type ArchivedBackup,
  type Backup,
  type BackupList,
  type FindBackupOptions,
} from './backup';
export {
  Catalog,
  type CatalogGroup,
  type GroupFactory,
  type GroupSpec,
  type MachineWithOptions,
} from './catalog';
export { Completion, Entry, type EntryBatch } from './columns';
export type { Connector } from './connector';
export { generateClusterKey, type Credentials } from './credentials';
export { DirectoryStorage } from './directory';
export { LibraftError } from './error';
export { GroupEvents } from './events';
export { Group } from './group';
export type { Health } from './health';
export { Code, type Leader, type Outcome } from './interface/error';
export * from './interface/event';
export type { GroupOptions, InitialMember, NodeOptions } from './interface/options';
export type { GroupStatus, Member, MemberRole, NodeStatus, Role } from './interface/status';
export { setLogger, type LogLevel, type LogRecord } from './logger';
export type {
  Awaitable,
  ConcurrentStateMachine,
  InMemoryStateMachine,
  OnDiskStateMachine,
  Opened,
  SnapshotInfo,
  SnapshotReader,
  SnapshotWriter,
  StateMachine,
} from './machine';
export { Node } from './node';
export type { Change, Id, SnapshotLimits } from './options';
export type { FlatResults, Result, Results } from './results';
export type { Storage } from './storage';
export type { Changes, Item, Page, WatchEvent } from './store/item';
export { Lease } from './store/lease';
export { Lock } from './store/lock';
export type {
  Bytes,
  ChangesOptions,
  KeyRange,
  LeaseOptions,
  LockOptions,
  PutOptions,
  ReadOptions,
  StoreOptions,
  TryLockOptions,
  WatchOptions,
  WriteOptions,
} from './store/options';
export type { LeaseInfo, Limits, StoreStatus } from './store/status';
export { Store } from './store/store';
export {
  Compare,
  Operation,
  type OperationResult,
  type Relation,
  type Txn,
  type TxnResult,
} from './store/txn';
export { Watch } from './store/watch';

/** The version of the library, such as `'0.1.0'`. */
export const version: string = native.version();
