'use strict';

// The ledger as a libraft state machine. It supports every kind and style, and fails on the
// suite's request.

const { randomInt } = require('node:crypto');
const { open, readFile, rename, writeFile } = require('node:fs/promises');
const { join } = require('node:path');
const { setImmediate: nextTurn, setTimeout: sleep } = require('node:timers/promises');
const { Alarm, HostFaultError, Refusal } = require('../../../../bindings/node');
const { Ledger } = require('./ledger.js');

/** The length of a state's header, which contains a hash of all entries. */
const HEAD_BYTES = 36;

/** Writes the state. For a comparison, the header is enough. */
function write(writable, state) {
  writable.write(writable.isComparison ? state.subarray(0, HEAD_BYTES) : state);
}

const KINDS = { memory: 'in-memory', concurrent: 'concurrent', disk: 'on-disk' };

class LedgerMachine {
  static destroyed = 0;

  ledger = new Ledger();
  alarm = new Alarm();
  blockMs = 0;
  fail = 'none';
  /** The callback that does not answer, and the calls that wait to be released. */
  pend = 'none';
  #waiting = [];
  /** Called from inside the next `apply`. */
  inApply = undefined;
  #asynchronous;
  #folder;

  /** The library receives the callbacks of this kind of state machine. */
  constructor({ machine, style, folder, evaluatesFrom }) {
    this.evaluatesFrom = evaluatesFrom;
    this.kind = KINDS[machine];
    this.#asynchronous = style === 'async';
    this.#folder = folder;
    this.concurrentQueries = this.kind !== 'in-memory';
    if (this.kind !== 'in-memory') this.prepareSnapshot = this.#prepareSnapshot;
    if (this.kind === 'on-disk') this.sync = this.#sync;
  }

  /** Not `async`, nor is `sync`: a rejected promise would bar the group's id. */
  open() {
    this.#behave('open');
    return this.kind === 'on-disk' ? this.#read() : 0n;
  }

  async #read() {
    try {
      this.ledger = Ledger.fromBytes(await readFile(join(this.#folder, 'state')));
    } catch (error) {
      if (error.code !== 'ENOENT') throw error;
    }
    return this.ledger.applied;
  }

  apply(entries) {
    const hook = this.inApply;
    this.inApply = undefined;
    hook?.();
    if (this.#asynchronous || this.pend === 'apply') return this.#applyLater(entries);
    if (this.blockMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, this.blockMs);
    return this.#applyNow(entries);
  }

  async #applyLater(entries) {
    await nextTurn();
    if (this.blockMs > 0) await sleep(this.blockMs);
    await this.#released('apply');
    return this.#applyNow(entries);
  }

  #applyNow(entries) {
    this.#behave('apply');
    const results = entries.map(({ index, data, timeMs, isEffect }) => {
      const result = this.ledger.apply(index, data);
      const verb = data.toString('latin1', 0, 1);
      if (verb === 'w') {
        this.ledger.items.set('time', Buffer.from(String(timeMs)));
        this.ledger.items.set('effect', Buffer.from(isEffect ? '1' : '0'));
        this.alarm.wakeAt(timeMs + 50);
      }
      return verb === '!' ? new Refusal(data.toString('utf8', 1)) : result;
    });
    if (this.fail === 'results') results.pop();
    if (this.fail === 'result_type') results[0] = 5;
    return results;
  }

  evaluate(batch) {
    if (this.#asynchronous || this.pend === 'evaluate') return this.#evaluateLater(batch);
    return this.#evaluateNow(batch);
  }

  async #evaluateLater(batch) {
    await nextTurn();
    await this.#released('evaluate');
    return this.#evaluateNow(batch);
  }

  #evaluateNow({ index, term, machineVersion, timeMs, requests }) {
    this.#behave('evaluate');
    if (this.fail === 'host') throw new HostFaultError('planned failure of host');
    const results = [];
    for (const request of requests) {
      const verb = request.toString('latin1', 0, 1);
      if (verb === 'x') throw new Error(request.toString('utf8', 1));
      if (verb !== '!') {
        const token = [index, term, machineVersion, timeMs, randomInt(2 ** 48 - 1)].join(':');
        results.push(token);
        return { results, effect: Buffer.concat([request, Buffer.from(token)]) };
      }
      results.push(new Refusal(request.toString('utf8', 1)));
    }
    return { results };
  }

  async query(key) {
    await this.#released('query');
    this.#behave('query');
    return this.ledger.value(key);
  }

  #sync() {
    this.#behave('sync');
    return this.#write();
  }

  #prepareSnapshot() {
    this.#behave('prepare');
    return this.ledger.toBytes();
  }

  saveSnapshot(writable, prepared) {
    if (this.#asynchronous || this.pend === 'save') return this.#saveLater(writable, prepared);
    this.#behave('save');
    write(writable, prepared ?? this.ledger.toBytes());
  }

  async #saveLater(writable, prepared) {
    await nextTurn();
    await this.#released('save');
    this.#behave('save');
    write(writable, prepared ?? this.ledger.toBytes());
  }

  /** Always asynchronous, because reading the stream is. */
  async restoreSnapshot(readable) {
    await this.#released('restore');
    this.#behave('restore');
    const chunks = [];
    for await (const chunk of readable) chunks.push(chunk);
    this.ledger = Ledger.fromBytes(Buffer.concat(chunks));
    if (this.kind === 'on-disk') await this.#write();
  }

  destroy() {
    LedgerMachine.destroyed++;
  }

  release() {
    this.pend = 'none';
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async #released(callback) {
    if (this.pend === callback) await new Promise((resolve) => this.#waiting.push(resolve));
  }

  #behave(callback) {
    if (this.fail === callback) throw new Error(`planned failure of ${callback}`);
  }

  /** Writes the state to its file atomically. */
  async #write() {
    const path = join(this.#folder, 'state');
    await writeFile(`${path}.new`, this.ledger.toBytes(), { flush: true });
    await rename(`${path}.new`, path);
    const folder = await open(this.#folder);
    await folder.sync();
    await folder.close();
  }
}

module.exports = { LedgerMachine };
