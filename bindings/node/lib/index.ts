// The types of streams and buffers are those of Node.js. This line provides them to every program
// that imports the package, whatever its settings are.
/// <reference types="node" preserve="true" />

/**
 * libraft: a program becomes a member of a Raft cluster.
 *
 * {@link replicate} an object of your own, or open a {@link Store} for keys, watches and locks. For
 * any other {@link StateMachine}, open a {@link Node}, and start a {@link Group} on it.
 */

// First, so that under a bundler its error comes before any other.
import './native';

import { call } from './call';

export { Alarm, type WakingStateMachine } from './alarm';
export type { AnyLease, Bytes, Id, InitialMember, InitialMembers } from './argument';
export type { KeyRange, QueryPosition, Relation } from './argument';
export type { CallOptions } from './call';
export type { Awaitable } from './callback';
export { Client } from './client';
export { Completion, Entry, type EntryBatch } from './columns';
export { DirectoryStorage } from './directory';
export { LibraftError } from './error';
export { HostFaultError, type Batch, type Evaluation } from './evaluation';
export type { EvaluatingStateMachine } from './evaluation';
export type { GroupFactory, MachineWithOptions } from './factory';
export * from './generated';
export { Group } from './group';
export { Events, QueryWatch, Watch } from './iterators';
export { Lease, Lock } from './lease';
export { setLogger, type LogLevel, type LogRecord } from './logger';
export type * from './machine';
export { Node } from './node';
export type { MarkedClass } from './objects/class';
export { context, type Context, type Schedule } from './objects/context';
export { CommandError, NotYet } from './objects/errors';
export { ObjectStateMachine } from './objects/machine';
export { proxy, type Method, type MethodOptions, type Methods } from './objects/proxy';
export * from './objects/replicate';
export { Refusal, type FlatResults, type Result, type Results } from './results';
export type { Storage } from './storage';
export { Store, type StoreOptions } from './store';

/** The version of the library, such as `'1.0.0-rc.3'`. */
export const version: string = call('version', []);
