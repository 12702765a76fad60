// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

export {
  Change,
  Compare,
  Operation,
  Catalog,
  generateClusterKey,
  generateClientKey,
  findBackup,
  listBackups,
  removeBackups,
} from './calls';
export { Code } from './codes';
export type * from './options';
export type * from './records';
