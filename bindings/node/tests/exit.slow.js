'use strict';

// How a program with an open node may end: the cases are in tests/conformance/drivers/node/exit.js.

const assert = require('node:assert/strict');
const { spawn, spawnSync } = require('node:child_process');
const { once } = require('node:events');
const { join } = require('node:path');
const { createInterface } = require('node:readline');
const test = require('node:test');
const { Node } = require('libraft');
const { TIMEOUT_MS, ROOT, folder, startAlone } = require('./support.js');

const DRIVERS = join(ROOT, 'tests/conformance/drivers/node');
const { LedgerMachine } = require(join(DRIVERS, 'machine.js'));

const CODES = {
  close: 0,
  forgot: 0,
  exception: 1,
  apply_error: 0,
  save_error: 0,
  restore_error: 0,
  close_in_callback: 0,
  exit_under_load: 3,
  exit_in_thread: 3,
  shutdown_in_callback: 0,
  shutdown_pending: 0,
  shutdown_completions: 0,
  worker_end: 0,
  worker_terminate: 0,
};

/** Runs a case; resolves to its lines, and how it ended. */
async function run(name, directory, onLine = () => undefined) {
  const args = [join(DRIVERS, 'driver.js'), 'exit', name, directory];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const timer = setTimeout(() => child.kill('SIGABRT'), TIMEOUT_MS);
  const ended = once(child, 'close');
  const lines = [];
  let errors = '';
  child.stderr.on('data', (data) => (errors += data));
  createInterface({ input: child.stdout }).on('line', (line) => {
    lines.push(line);
    onLine(child, line);
  });
  const [code, signal] = await ended;
  clearTimeout(timer);
  return { lines, errors, code, signal };
}

/** Every count that was acknowledged must be there. */
async function assertKept(directory, lines) {
  const counts = lines.filter((line) => line.startsWith('acknowledged '));
  const acknowledged = counts.map((line) => Number(line.split(' ')[1]));
  acknowledged.forEach((count, i) => assert.equal(count, i + 1));
  const node = await Node.open({ cluster: 'exit', nodeId: 1n, directory, tickMs: 20 });
  const machine = new LedgerMachine({ machine: 'memory' });
  await startAlone(node, machine);
  assert.ok(Number(machine.ledger.count) >= acknowledged.length);
  await node.close();
  return acknowledged.length;
}

for (const [name, expected] of Object.entries(CODES)) {
  test(`a program ends as it should, and keeps what was acknowledged: ${name}`, async (t) => {
    const directory = join(folder(t), 'data');
    const { lines, errors, code, signal } = await run(name, directory);
    assert.deepEqual([code, signal], [expected, null], errors);
    assert.ok(lines.includes('ending'));
    const failed = lines.filter((line) => /^(failed|closed)/.test(line)).map((line) => line.split(' '));
    if (name.endsWith('_error')) {
      const [, failure, message] = failed[0];
      assert.equal(failure, name.replace('error', 'failed').toUpperCase());
      assert.match(Buffer.from(message, 'hex').toString(), /planned failure of \w+\n\s+at /);
      // A call has reported the failure, so close does not report it again.
      assert.deepEqual(failed[1], ['closed', 'OK']);
    }
    // The entry that fails in apply would also stop the next node.
    if (name !== 'apply_error') assert.ok((await assertKept(directory, lines)) >= 100);
  });
}

test('what was acknowledged outlives SIGKILL', async (t) => {
  const directory = join(folder(t), 'data');
  let acknowledged = 0;
  const { lines, signal } = await run('kill', directory, (child, line) => {
    if (line.startsWith('acknowledged') && ++acknowledged === 500) child.kill('SIGKILL');
  });
  assert.equal(signal, 'SIGKILL');
  assert.ok((await assertKept(directory, lines)) >= 500);
});

test('the process exits while callbacks of the catalog run, and others are due', async (t) => {
  const directory = join(folder(t), 'node-1');
  const program = `
    const { Node } = require('libraft');
    (async () => {
      const node = await Node.open({ cluster: 'tests', nodeId: 1, directory: process.argv[1] });
      const initialMembers = [{ nodeId: 1, address: '127.0.0.1:0' }];
      let calls = 0;
      const start = () => (++calls === 3 ? process.exit(3) : new Promise(() => undefined));
      const catalog = await node.startCatalog({ groupId: 1, initialMembers }, { start, delete() {} });
      // This runs after the library's own listener, which gives up a close that hangs. Only a close
      // that has ended has removed the socket.
      process.on('exit', () => console.log(fs.readdirSync(process.argv[1]).filter(isSocket).length));
      const isSocket = (name) => fs.statSync(path.join(process.argv[1], name)).isSocket();
      assert.ok(fs.readdirSync(process.argv[1]).some(isSocket));
      for (let groupId = 2; groupId < 50; groupId++) catalog.createGroup({ groupId, members: [1] });
    })();`;
  const options = { cwd: __dirname, encoding: 'utf8', timeout: TIMEOUT_MS };
  const { status, stdout, stderr } = spawnSync(process.execPath, ['-e', program, directory], options);
  assert.deepEqual({ status, stdout, stderr }, { status: 3, stdout: '0\n', stderr: '' });
});
