/**
 * The native half of the package (`src/`), as TypeScript sees it. Nothing here is for users.
 *
 * @internal
 */

import type { Backup, BackupList } from './backup';
import type { CatalogGroup } from './catalog';
import type { Health } from './health';
import type { Code, Leader, Outcome } from './interface/error';
import type { GroupEvent } from './interface/event';
import type { SnapshotInfo } from './machine';
import type { NativeStore } from './store/native';

/** What the native half delivers; the numbers are those of `src/delivery.rs`. */
export const enum Kind {
  Completed = 1,
  Failed = 2,
  BatchCompleted = 3,
  Answered = 4,
  Done = 5,
  Chunk = 6,
  Names = 7,
  Backup = 8,
  Open = 10,
  Apply = 11,
  Sync = 12,
  Prepare = 13,
  Save = 14,
  Restore = 15,
  SnapshotReleased = 20,
  MachineDropped = 21,
  GroupEvent = 22,
  Logged = 23,
  GroupEventsEnded = 24,
  BackupList = 25,
  Pruned = 26,
  StoragePut = 30,
  StorageGet = 31,
  StorageRemove = 32,
  StorageList = 33,
  StorageSync = 34,
  StorageDropped = 35,
  StorageCallCancelled = 36,
  Connect = 40,
  ConnectorDropped = 41,
  FactoryStart = 50,
  FactoryDelete = 51,
  FactoryDropped = 52,
}

export interface NativeError {
  code: Code;
  number: number;
  outcome: Outcome;
  retriable: boolean;
  message: string;
  leader?: Leader;
}

/** Rows of `Columns`. */
interface Rows {
  count: number;
  data: ArrayBuffer;
}

export type Request =
  | { kind: Kind.Open | Kind.Sync | Kind.Prepare; host: number; request: number }
  | ({ kind: Kind.Apply; host: number; request: number } & Rows)
  | {
      kind: Kind.Save;
      host: number;
      request: number;
      prepared: number | null;
      isComparison: boolean;
    }
  | ({ kind: Kind.Restore; host: number; request: number } & SnapshotInfo);

export interface StorageRequest {
  kind:
    | Kind.StoragePut
    | Kind.StorageGet
    | Kind.StorageRemove
    | Kind.StorageList
    | Kind.StorageSync;
  storage: number;
  /** Counts the calls of this storage. `StorageCallCancelled` names a call by it. */
  number: number;
  request: number;
  /** A name, for `list` a prefix, and for `sync` nothing. */
  name: string;
  /** Only for `put`. */
  data?: ArrayBuffer;
}

export interface ConnectRequest {
  kind: Kind.Connect;
  connector: number;
  request: number;
  nodeId: bigint;
  address: string;
}

export interface FactoryRequest {
  kind: Kind.FactoryStart | Kind.FactoryDelete;
  factory: number;
  request: number;
  /** A second request, to answer when `delete` has ended. */
  guard: number | null;
  group: CatalogGroup;
}

export interface NativeRecord {
  level: number;
  target: string;
  line: number;
  message: string;
  fields: Record<string, string>;
}

export type Delivery =
  | Request
  | StorageRequest
  | ConnectRequest
  | FactoryRequest
  | { kind: Kind.FactoryDropped; factory: number }
  | { kind: Kind.ConnectorDropped; connector: number }
  | ({ kind: Kind.Completed } & Rows)
  | { kind: Kind.Failed; call: number; error: NativeError }
  | ({
      kind: Kind.BatchCompleted;
      call: number;
      errors: { position: number; error: NativeError }[];
    } & Rows)
  | { kind: Kind.Answered; call: number; value: unknown }
  | { kind: Kind.Done; call: number }
  | { kind: Kind.Chunk; call: number; data: ArrayBuffer }
  | { kind: Kind.Names; call: number; names: string[] }
  | { kind: Kind.Backup; call: number; backup: Backup }
  | { kind: Kind.BackupList; call: number; list: BackupList }
  | { kind: Kind.Pruned; call: number; count: number }
  | { kind: Kind.StorageCallCancelled; storage: number; number: number }
  | { kind: Kind.StorageDropped; storage: number }
  | { kind: Kind.SnapshotReleased; host: number; prepared: number }
  | { kind: Kind.MachineDropped; host: number }
  | { kind: Kind.GroupEvent; host: number; event: GroupEvent }
  | { kind: Kind.GroupEventsEnded; host: number; listener: number }
  | { kind: Kind.Logged; records: NativeRecord[] };

/** For each method with a `call`, one delivery completes that call. */
export interface NativeBridge {
  take(): Delivery | null;
  keepAlive(on: boolean): void;
  end(): void;
  openNode(call: number, options: object): void;
  openStore(call: number, options: object): void;
  attachStore(call: number, directory: string, groupId: bigint): void;
  setLogLevel(level: number): NativeError | null;
  applied(request: number, data: Uint8Array, offsets: Uint32Array): void;
  opened(request: number, appliedIndex: bigint): void;
  prepared(request: number, host: number, prepared: number): void;
  done(request: number): void;
  fail(request: number, message: string): void;
  storage(id: number): NativeStorage;
  directoryStorage(path: string): NativeStorage;
  found(request: number, bytes: Uint8Array): void;
  listed(request: number, names: string[]): void;
  full(request: number, message: string): void;
  electionTimeoutMs(options: object): number;
  connector(id: number): NativeConnector;
  connected(request: number, descriptor: number): void;
  started(request: number, options: object, host: number, kind: string): void;
  abandon(request: number): void;
  destroyed(host: number): void;
  write(request: number, call: number, bytes: Uint8Array): void;
  writeFolder(request: number, call: number, path: string): void;
  read(request: number, call: number, bytesMax: number): void;
  readFolder(request: number, call: number, path: string, unread: Uint8Array): void;
}

export interface NativeNode {
  startGroup(options: object, host: number, kind: string): NativeGroup | NativeError;
  startStore(options: object): NativeStore | NativeError;
  startCatalog(options: object, factory: number): NativeCatalog | NativeError;
  group(groupId: bigint, host: number): NativeGroup | null;
  hasGroup(groupId: bigint): boolean;
  groupIds(): bigint[] | NativeError;
  drain(call: number, timeoutMs: number): void;
  undrain(): NativeError | null;
  status(): object | NativeError;
  forgetGroup(call: number, groupId: bigint): void;
  limitSnapshots(sendBytesPerSecond: number, receiveBytesPerSecond: number): NativeError | null;
  metrics(): string | NativeError;
  health(): Health | NativeError;
  setCredentials(
    clusterKey: string,
    certificate: string,
    privateKey: string,
    authorities: string,
  ): NativeError | null;
  accept(descriptor: number, alreadyRead: Uint8Array): NativeError | null;
  close(call: number): void;
}

export interface NativeCatalog {
  group(host: number): NativeGroup;
  waitReady(call: number, timeoutMs: number): void;
  createGroup(
    call: number,
    groupId: bigint,
    members: bigint[],
    data: Uint8Array,
    machineVersion: number,
  ): void;
  moveReplica(call: number, groupId: bigint, from: bigint, to: bigint): void;
  setMembers(call: number, groupId: bigint, members: bigint[]): void;
  deleteGroup(call: number, groupId: bigint): void;
  listGroups(call: number): void;
}

export type NativeConnector = object;

export interface NativeStorage {
  put(call: number, name: string, bytes: Uint8Array): void;
  get(call: number, name: string): void;
  remove(call: number, name: string): void;
  list(call: number, prefix: string): void;
  sync(call: number): void;
  findBackup(call: number, groupId: bigint, beforeIndex: bigint, verify: boolean): void;
  listBackups(call: number): void;
  pruneBackups(call: number): void;
  removeBackup(call: number, groupId: bigint, index: bigint): void;
}

export interface NativeGroup {
  waitReady(call: number, timeoutMs: number): void;
  waitForRoom(call: number, timeoutMs: number): void;
  propose(calls: Uint32Array, data: Uint8Array, offsets: Uint32Array): void;
  proposeBatch(call: number, data: Uint8Array, offsets: Uint32Array): void;
  readIndex(call: number): void;
  changeMembership(call: number, changes: object[]): void;
  transferLeadership(call: number, to: bigint): void;
  takeSnapshot(call: number): void;
  backup(call: number, archive: NativeStorage): void;
  status(): object | NativeError;
  members(): object[] | NativeError;
  listen(listener: number): NativeError | null;
  stop(call: number): void;
}

interface Native {
  Bridge: new (wake: () => void) => NativeBridge;
  version(): string;
  generateClusterKey(): string | NativeError;
}

// @napi-rs/cli generates this loader: see build.mjs.
export const native = require('./binding.js') as Native;
