'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const libraft = require('libraft');
const { Recorder, errorOf, folder, openNode } = require('./support.js');

test('an error about an option names it as JavaScript does, whoever found it', async (t) => {
  const path = folder(t);
  for (const [options, message] of [
    [{ tickMs: '100' }, /^`tickMs` must be a whole number, not the string '100'$/],
    [{ tickMs: 0 }, /^`tickMs` is 0 ms, but must be from 1 to 60000 ms$/],
    [{ segmentsMax: -1 }, /^`segmentsMax` is -1, but must not be negative$/],
    [{ tickMilliseconds: 100 }, /there is no `tickMilliseconds`; there are cluster, nodeId, .*tickMs/],
    [{ cluster: undefined }, /`cluster` is missing/],
    [{ heartbeatTicks: 10 }, /`heartbeatTicks` is 10, but must be less than `electionTicks`/],
  ]) {
    const error = await errorOf(openNode(path, 1n, options));
    assert.equal(error.code, 'INVALID_ARGUMENT');
    assert.match(error.message, message);
  }
});

test('the status of a node will do as an initial member; less than a member does not', async (t) => {
  const node = await openNode(folder(t));
  const start = (initialMembers) => node.startGroup({ groupId: 1, initialMembers }, new Recorder());
  const error = await errorOf(start([{ nodeId: 1 }]));
  assert.equal(error.message, 'member 0 of `initialMembers`: `address` is missing');
  const group = await start([node.status()]);
  await group.waitReady();
  assert.equal(group.members()[0].address, node.status().address);
});

test('a change of a kind that there is not is refused by its name', async (t) => {
  const node = await openNode(folder(t));
  const group = await node.startGroup({ groupId: 1, initialMembers: [node.status()] }, new Recorder());
  const change = { kind: 'add_voter', nodeId: 2, address: '127.0.0.1:1' };
  const error = await errorOf(group.changeMembership([change]));
  assert.match(error.message, /kind is 'add_voter', but must be one of add-learner, add-voter, /);
});

test('the stack of an error leads to the line that made the call', async (t) => {
  const path = folder(t);
  await openNode(path);
  const openAgain = async () => {
    await openNode(path);
  };
  assert.match((await errorOf(openAgain())).stack, /at async openAgain .*options\.test\.js/);
});

test('calling the constructor of a node explains how to open one', () => {
  assert.throws(() => new libraft.Node({ cluster: 'c', nodeId: 1, directory: 'd' }), /await Node\.open/);
});
