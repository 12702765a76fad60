'use strict';

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { join } = require('node:path');
const test = require('node:test');
const { promisify } = require('node:util');
const { folder } = require('./support.js');

const MEBIBYTE = 1 << 20;
const PROPOSALS = process.env.LIBRAFT_MEMORY_PROPOSALS ?? '1000000';

test('no memory stays behind with proposals, callbacks, errors and snapshots', async (t) => {
  const work = folder(t);
  const run = promisify(execFile);
  const allocated = join(work, 'allocated.node');
  const source = join(__dirname, '../../../tests/rig/allocated.c');
  await run(process.env.CC ?? 'cc', ['-shared', '-fPIC', source, '-o', allocated]);
  const args = ['--expose-gc', join(__dirname, 'memory.js'), join(work, 'data'), PROPOSALS, allocated];
  const { stdout } = await run(process.execPath, args);
  const least = stdout.trim().split('\n').map(Number);
  // tests/rig/allocated.h explains why the run is divided into tenths.
  const growth = Math.min(...least.slice(3).map((bytes, i) => bytes - least[i + 1]));
  t.diagnostic(`in use: a fifth of ${PROPOSALS} proposals adds ${growth} bytes to ${least.at(-1)}`);
  assert.ok(growth <= MEBIBYTE, `the least in each tenth: ${least}`);
});
