/**
 * Snapshots as streams. A thread of the native half waits for the disk, never this thread.
 *
 * @internal
 */

import { Readable, Writable } from 'node:stream';
import { throwIfAborted, type CallOptions } from './abort';
import { ask, bridge } from './bridge';
import { withJson } from './json';
import type { SnapshotInfo, SnapshotReader, SnapshotWriter } from './machine';
import { signalOf, toText } from './options';

/**
 * The size of the chunks that are read, and of those that are written if a program writes that
 * much.
 */
const CHUNK_BYTES = 1 << 18;

interface Folder {
  path: string;
  signal: AbortSignal | undefined;
}

function toFolder(call: string, path: unknown, options: unknown): Folder {
  return { path: toText('the path of the folder', path), signal: signalOf(call, options) };
}

/** Waits for the copy even after an abort, because the program may then change the folder. */
async function copyFolder({ signal }: Folder, begin: (call: number) => void): Promise<void> {
  throwIfAborted(signal);
  await ask<void>(begin);
  throwIfAborted(signal, 'unknown');
}

type Callback = (error?: Error | null) => void;

/** A stream that writes the snapshot of a request. */
export class Writer extends Writable implements SnapshotWriter {
  cancelled = false;
  readonly #request: number;
  /** Each folder has an empty chunk, so that it keeps its place among the others. */
  readonly #folders = new Map<Buffer, Folder>();

  constructor(
    request: number,
    readonly isComparison: boolean,
  ) {
    super({ highWaterMark: CHUNK_BYTES });
    this.#request = request;
    // An error of the stream fails the callback that uses it. Without a listener, it would also end
    // the process.
    this.on('error', () => undefined);
  }

  writeFolder(path: string, options?: CallOptions): Promise<void> {
    const place = Buffer.alloc(0);
    this.#folders.set(place, toFolder('writeFolder', path, options));
    const written = new Promise<void>((resolve, reject) => {
      this.write(place, (error) => (error ? reject(error) : resolve()));
    });
    // An error fails the snapshot, even if this promise is never awaited.
    written.catch(() => undefined);
    return written;
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, callback: Callback): void {
    this.#send([chunk]).then(() => callback(), callback);
  }

  override _writev(chunks: { chunk: Buffer }[], callback: Callback): void {
    this.#send(chunks.map(({ chunk }) => chunk)).then(() => callback(), callback);
  }

  async #send(chunks: Buffer[]): Promise<void> {
    let sent = 0;
    for (const [i, chunk] of chunks.entries()) {
      const folder = this.#folders.get(chunk);
      if (folder === undefined) continue;
      await this.#sendBytes(chunks.slice(sent, i));
      await copyFolder(folder, (call) => bridge.writeFolder(this.#request, call, folder.path));
      this.#folders.delete(chunk);
      sent = i + 1;
    }
    await this.#sendBytes(chunks.slice(sent));
  }

  async #sendBytes(chunks: Buffer[]): Promise<void> {
    if (chunks.length === 0) return;
    const bytes = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
    await ask<void>((call) => bridge.write(this.#request, call, bytes));
  }
}

/**
 * A stream that reads the snapshot of a request.
 *
 * It reads ahead only when nothing is left, so that it does not reach the end of the snapshot while
 * a folder is among the chunks that wait. After its end, a stream could not continue after the
 * folder.
 */
export class Reader extends Readable implements SnapshotReader {
  cancelled = false;
  readonly info: SnapshotInfo;
  readonly #request: number;
  /** `_read` was called, and no chunk was asked for since. */
  #isWanted = false;
  #isInFolder = false;
  /** The last chunk that was asked for. */
  #chunk: Promise<void> = Promise.resolve();
  /** The folders that were asked for so far. */
  #folders: Promise<void> = Promise.resolve();

  constructor(request: number, info: SnapshotInfo) {
    super({ highWaterMark: CHUNK_BYTES });
    this.#request = request;
    this.info = withJson(info);
    // As above.
    this.on('error', () => undefined);
  }

  override _read(): void {
    this.#isWanted = true;
  }

  override read(size?: number): any {
    const chunk: unknown = super.read(size);
    const needsMore = this.readableLength === 0 || (chunk === null && size !== 0);
    if (needsMore) this.#readChunk();
    return chunk;
  }

  #readChunk(): void {
    if (!this.#isWanted || this.#isInFolder) return;
    this.#isWanted = false;
    const chunk = ask<ArrayBuffer>((call) => bridge.read(this.#request, call, CHUNK_BYTES));
    this.#chunk = chunk.then(
      (data) => void this.push(data.byteLength === 0 ? null : Buffer.from(data)),
      (error: Error) => void this.destroy(error),
    );
  }

  readFolder(path: string, options?: CallOptions): Promise<void> {
    const folder = toFolder('readFolder', path, options);
    this.#isInFolder = true;
    this.#folders = this.#folders.then(() => this.#readFolder(folder));
    // An error fails the restore, even if this promise is never awaited.
    this.#folders.catch(() => undefined);
    return this.#folders;
  }

  async #readFolder(folder: Folder): Promise<void> {
    await this.#chunk;
    this.#isInFolder = true;
    const unread = (this.readableLength > 0 && (super.read() as Buffer | null)) || Buffer.alloc(0);
    try {
      const { path } = folder;
      await copyFolder(folder, (call) => bridge.readFolder(this.#request, call, path, unread));
    } catch (error) {
      // The position at which the folder ends in the snapshot is now unknown.
      this.destroy(error as Error);
      throw error;
    }
    this.#isInFolder = false;
    this.#readChunk();
  }

  /** Resolves when all folders have been read, even if the program did not wait for them. */
  foldersRead(): Promise<void> {
    return this.#folders;
  }
}
