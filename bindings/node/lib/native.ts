/** The native half: see `src/bridge.rs`. */

/** An object that only the native half can read. */
export type External = { readonly external: unique symbol };

/** An argument, as `toArgument` makes it. */
export type Argument =
  | undefined
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | External
  | Argument[]
  | { entries: [string, Argument][] }
  | { other: string };

export type Settled = [succeeded: boolean, resultOrError: unknown];
export type Limits = [timeoutMs: Argument, hasSignal: boolean] | undefined;
export type Rows = [count: number, block: ArrayBuffer];
export type Canceller = External | null;

export type Delivery =
  | [kind: 'completed', rows: Rows]
  | [kind: 'batch', call: number, rows: Rows, errors: [position: number, error: unknown][]]
  | [kind: 'settled', call: number, settled: Settled]
  | [kind: 'request', host: number, method: string, request: number, args: unknown[]]
  | [kind: 'dropped', host: number, guard: number]
  | [kind: 'logged'];

export interface Bridge {
  runtime(): unknown;
  take(): Delivery | null;
  keepAlive(on: boolean): void;
  end(): void;
  setLogLevel(level: number): Settled;
  takeLog(): { level: number }[];

  call(name: string, args: Argument): Settled;
  submit(call: number, name: string, args: Argument, limits?: Limits): Canceller;
  cancel(canceller: External): void;
  proposeEach(calls: Uint32Array, group: External, data: Uint8Array, offsets: Uint32Array): void;
  propose(
    call: number,
    group: External,
    data: Uint8Array,
    limits?: Limits,
    options?: Argument,
  ): Canceller;
  proposeBatch(
    call: number,
    group: External,
    data: Uint8Array,
    offsets: Uint32Array,
    limits: Limits,
  ): Canceller;
  readIndex(call: number, group: External, limits: Limits): Canceller;
  startGroup(node: Argument, options: Argument, machine: HostedMachine): Settled;
  startCatalog(node: Argument, options: Argument, host: number): Settled;
  storage(host: number): External;
  alarm(): External;
  wakeAt(alarm: External, timeMs: Argument): Settled;
  alarmTimeMs(alarm: External): number | null;
  step(call: number, request: number, bytes: Uint8Array, folder?: string): void;

  answer(request: number, value?: Argument): void;
  applied(request: number, data: Uint8Array, offsets: Uint32Array, refused: number[]): void;
  evaluated(
    request: number,
    data: Uint8Array,
    offsets: Uint32Array,
    refused: number[],
    effect: Argument,
  ): void;
  started(request: number, options: Argument, machine: HostedMachine): void;
  fail(request: number, message: string, isSynchronous: boolean, isFull: boolean): void;
  failHost(request: number, message: string): void;
  isCancelled(request: number): boolean;
  destroyed(guard: number): void;
}

// @napi-rs/cli generates this loader: see build.mjs.
export const Bridge: new (wake: () => void) => Bridge = require('./binding.js').Bridge;

/** What the native half needs to know of a state machine. */
export type HostedMachine = [
  host: number,
  kind: string,
  hasConcurrentQueries: boolean,
  evaluatesFrom: number | undefined,
  alarm: External | undefined,
  isObject: boolean,
];
