/** The library's log. */

import { bridge, setLogListener } from './bridge';
import { notify } from './callback';
import { decode, unwrap } from './decoding';
import { invalidArgument, kindOf } from './error';

/** The severity of a log record. The list begins with the most severe one. */
export type LogLevel = 'error' | 'warn' | 'info' | 'debug' | 'trace';

/** A record of the library's log. */
export interface LogRecord {
  /** The severity of the record. */
  level: LogLevel;
  /** The part of the library that wrote the record. */
  target: string;
  /** The line in the library's source; 0 if it is not known. */
  line: number;
  /** What happened, and to what, as `message key=value ...`. */
  message: string;
  /**
   * The pairs at the end of `message`, such as `{ group: '7', leader: '2' }`. `node`, if present,
   * is the node that logs; others are `peer`, `leader` or `member`.
   */
  fields: Record<string, string>;
}

/** The native half uses the position of a level in this list. */
const LEVELS: readonly (LogLevel | 'off')[] = ['off', 'error', 'warn', 'info', 'debug', 'trace'];

/**
 * Calls `logger`, on this thread, for every log record of `level` or of a more severe one. `null`
 * removes the logger.
 *
 * The main thread and each worker have a logger of their own, which gets the records of all nodes
 * in the process. Up to 4,096 records wait for a busy event loop; a warning counts those that are
 * lost.
 */
export function setLogger(
  logger: ((record: LogRecord) => void) | null,
  level: LogLevel = 'info',
): void {
  if (logger !== null && typeof logger !== 'function') {
    throw invalidArgument(`the logger must be a function or null, not ${kindOf(logger)}`);
  }
  const number = LEVELS.indexOf(level);
  if (number < 1) {
    throw invalidArgument(`the level must be one of ${LEVELS.slice(1).join(', ')}`);
  }
  unwrap(bridge.setLogLevel(logger === null ? 0 : number));
  setLogListener(() => {
    for (const taken of bridge.takeLog().map(decode)) {
      const record = { ...taken, level: LEVELS[taken.level] } as LogRecord;
      void notify('the logger', () => logger?.(record));
    }
  });
}
