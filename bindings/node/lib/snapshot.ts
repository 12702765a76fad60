/** Snapshots as streams. A thread of the native half waits for the disk, never this thread. */

import { Readable, Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { bridge } from './bridge';
import { perform } from './call';
import { invalidArgument, kindOf, LibraftError } from './error';
import { withJson } from './json';
import type { SnapshotInfo, SnapshotReader, SnapshotWriter } from './machine';

/** How much a stream buffers. */
const CHUNK_BYTES = 1 << 18;
const NO_BYTES = Buffer.alloc(0);

/** A stream that writes the snapshot of a request. */
export class Writer extends Writable implements SnapshotWriter {
  readonly #request: number;
  /** Each folder has an empty chunk, so that it keeps its place among the others. */
  readonly #folders = new Map<Buffer, string>();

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

  get cancelled(): boolean {
    return bridge.isCancelled(this.#request);
  }

  writeFolder(path: string): Promise<void> {
    const place = Buffer.alloc(0);
    this.#folders.set(place, checkPath(path));
    const written = new Promise<void>((resolve, reject) => {
      this.write(place, (error) => (error ? reject(error) : resolve()));
    });
    // An error fails the snapshot, even if this promise is never awaited.
    written.catch(() => undefined);
    return written;
  }

  override _writev(chunks: { chunk: Buffer }[], callback: (error?: Error) => void): void {
    this.#send(chunks).then(() => callback(), callback);
  }

  /** Called when the callback has succeeded. */
  complete(): Promise<void> {
    return finished(this.end());
  }

  cancel(): void {
    this.destroy(new LibraftError('STOPPED', 'the group has stopped'));
  }

  async #send(chunks: { chunk: Buffer }[]): Promise<void> {
    const unsent: Buffer[] = [];
    for (const [i, { chunk }] of chunks.entries()) {
      unsent.push(chunk);
      const folder = this.#folders.get(chunk);
      if (folder === undefined && i < chunks.length - 1) continue;
      await step(this.#request, unsent.length === 1 ? chunk : Buffer.concat(unsent), folder);
      unsent.length = 0;
    }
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
    this.#chunk = step(this.#request, NO_BYTES).then(
      (chunk) => void this.push(chunk.length === 0 ? null : chunk),
      (error: Error) => void this.destroy(error),
    );
  }

  readFolder(path: string): Promise<void> {
    const folder = checkPath(path);
    this.#isInFolder = true;
    this.#folders = this.#folders.then(() => this.#readFolder(folder));
    // An error fails the restore, even if this promise is never awaited.
    this.#folders.catch(() => undefined);
    return this.#folders;
  }

  async #readFolder(folder: string): Promise<void> {
    await this.#chunk;
    this.#isInFolder = true;
    const unread = (this.readableLength > 0 && (super.read() as Buffer | null)) || NO_BYTES;
    try {
      await step(this.#request, unread, folder);
    } catch (error) {
      // The position at which the folder ends in the snapshot is now unknown.
      this.destroy(error as Error);
      throw error;
    }
    this.#isInFolder = false;
    this.#readChunk();
  }

  /** Called when the callback has succeeded. It may have missed a folder, or an error. */
  async complete(): Promise<void> {
    await this.#folders;
    // That is how a stream ends when a `for await` loop leaves it early.
    if (this.errored && this.errored.name !== 'AbortError') throw this.errored;
  }

  /** The next read fails. A restore that has read all may still succeed, and so bar no id. */
  get cancelled(): boolean {
    return bridge.isCancelled(this.#request);
  }

  cancel(): void {
  }
}

/** See `Step` in `src/stream.rs`. */
function step(request: number, bytes: Buffer, folder?: string): Promise<Buffer> {
  return perform((call) => bridge.step(call, request, bytes, folder));
}

function checkPath(path: unknown): string {
  if (typeof path === 'string') return path;
  throw invalidArgument(`the path of the folder must be a string, not ${kindOf(path)}`);
}
