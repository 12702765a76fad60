'use strict';

// Drives the state machines of a replicated object as a group would, without a node.

const { Readable } = require('node:stream');
const { Group, LibraftError, ObjectStateMachine, Refusal, proxy } = require('libraft');

/** Members that apply the same effects. The first one leads. */
class Members {
  index = 1n;
  timeMs = 1000;
  /** The size of each effect so far. */
  effectSizes = [];

  constructor(...instances) {
    this.machines = instances.map((instance) => new ObjectStateMachine(instance));
    const answer = async (result) => ({ result: Buffer.from(await result) });
    const group = Object.assign(Object.create(Group.prototype), {
      propose: (data) => answer(this.propose(data)),
      query: (data) => answer(this.machines.at(-1).query(Buffer.from(data))),
    });
    this.group = group;
    this.proxy = proxy(instances[0].constructor, group);
  }

  /** Returns the results of the first requests, or none if the effect has further parts. */
  async evaluate(...texts) {
    const index = ++this.index;
    const requests = texts.map((text) => Buffer.from(text));
    const batch = { requests, index, term: 1n, timeMs: this.timeMs, machineVersion: 0 };
    const { results, effect } = await this.machines[0].evaluate(batch);
    this.effectSizes.push(effect.length);
    for (const machine of effect.length > 0 ? this.machines : []) {
      await machine.apply([{ index, data: effect, isEffect: true }]);
    }
    return results;
  }

  async propose(text) {
    let result;
    while (result === undefined) [result] = await this.evaluate(text);
    if (result instanceof Refusal) throw new LibraftError('ENTRY_REFUSED', result.message);
    return result;
  }

  /** The same state, with the next release of the class. */
  async release(instance) {
    const next = Object.assign(new Members(instance), { index: this.index });
    await restore(next.machines[0], await snapshotOf(this.machines[0]));
    return next;
  }
}

async function snapshotOf(machine) {
  const chunks = [];
  const view = await machine.prepareSnapshot();
  await machine.saveSnapshot({ write: (chunk) => chunks.push(Buffer.from(chunk)) }, view);
  machine.releaseSnapshot(view);
  return Buffer.concat(chunks);
}

/** The first chunks end within the snapshot's magic. */
function restore(machine, bytes) {
  return machine.restoreSnapshot(Readable.from([bytes.subarray(0, 3), bytes.subarray(3, 7), bytes.subarray(7)]));
}

const scripts = [];

/** Its methods run any function, so that a test needs no class of its own. */
class Scripted {
  static commands = ['command'];
  static queries = ['query'];

  command(number) {
    return scripts[number](this);
  }

  query(number) {
    return scripts[number](this);
  }
}

/** The argument with which a method of `Scripted` runs `body` on its object. */
const script = (body) => scripts.push(body) - 1;

/** Two members of a `Scripted` with these properties and static fields. */
function scripted(create, statics = {}) {
  const Class = Object.assign(class extends Scripted {}, statics);
  return withScripts(new Members(Object.assign(new Class(), create()), Object.assign(new Class(), create())));
}

function withScripts(members) {
  const run = (body) => members.proxy.command(script(body));
  return Object.assign(members, { run, ask: (body) => members.proxy.query(script(body)) });
}

module.exports = { Members, Scripted, restore, script, scripted, snapshotOf, withScripts };
