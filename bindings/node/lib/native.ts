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

/** Values for a `Decoder`. `true` means that they are in its `scratch`. */
export type Encoded = true | { block: ArrayBuffer; externals: External[] };

export type Settled = [succeeded: boolean, resultOrError: Encoded];
export type Limits = [timeoutMs: Argument, hasSignal: boolean] | undefined;
export type Rows = [count: number, block: ArrayBuffer];
export type Canceller = External | null;

export type Delivery =
  | [kind: 'completed', rows: Rows]
  | [kind: 'batch', call: number, rows: Rows, errors: [position: number, error: Encoded][]]
  | [kind: 'request', host: number, method: string, request: number, rows: Rows]
  | [kind: 'dropped', host: number, guard: number]
  | [kind: 'logged'];

export interface Bridge {
  runtime(): Encoded;
  /**
   * An encoded request is its method, its host, its number, the count of its arguments, and those.
   * An encoded result is nothing, its call, whether that has succeeded, and the value or the error.
   */
  take(scratch: Uint8Array): Delivery | Encoded | null;
  keepAlive(on: boolean): void;
  end(): void;
  setLogLevel(level: number): Settled;
  takeLog(): Encoded[];

  call(name: string, args: Argument): Settled;
  submit(call: number, name: string, args: Argument, limits?: Limits): Canceller;
  cancel(canceller: External): void;
  proposeEach(
    calls: Uint32Array,
    group: External,
    data: Uint8Array,
    offsets: Uint32Array,
    idempotent: boolean,
  ): void;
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
  records: External | undefined,
];
