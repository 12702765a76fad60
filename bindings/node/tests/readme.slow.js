'use strict';

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { copyFileSync, readFileSync, writeFileSync, mkdirSync, symlinkSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { promisify } = require('node:util');
const { ROOT, folder } = require('./support.js');

const run = promisify(execFile);
const BINDING = join(ROOT, 'bindings/node');

/** The programs of the README: `{ language, text }`. */
function programs() {
  const text = readFileSync(join(BINDING, 'README.md'), 'utf8');
  const all = [...text.matchAll(/```(js|ts)\n([^]*?)```/g)];
  return all.map(([, language, program]) => ({ language, text: program }));
}

/** A project in which the package is installed. */
function project(t) {
  const path = folder(t);
  mkdirSync(join(path, 'node_modules'));
  symlinkSync(BINDING, join(path, 'node_modules/libraft'));
  symlinkSync(join(BINDING, 'node_modules/@types'), join(path, 'node_modules/@types'));
  return path;
}

test('the program in the README works when it is pasted, and counts on when it is run again', async (t) => {
  const path = project(t);
  copyFileSync(join(ROOT, 'examples/hello/hello.mjs'), join(path, 'hello.mjs'));
  for (const count of [1, 2]) {
    const { stdout, stderr } = await run(process.execPath, ['hello.mjs'], { cwd: path });
    assert.equal(stdout, `the counter is ${count}\n`);
    assert.equal(stderr, '');
  }
});

test('every program in the README is strict TypeScript, and JavaScript that can be checked', async (t) => {
  const path = project(t);
  const all = programs();
  assert.ok(all.length >= 2);
  all.forEach(({ language, text }, i) => {
    writeFileSync(join(path, `typescript-${i}.mts`), text);
    if (language === 'js') writeFileSync(join(path, `javascript-${i}.mjs`), text);
  });
  const compilerOptions = { strict: true, checkJs: true, noEmit: true, module: 'nodenext', types: ['node'] };
  writeFileSync(join(path, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.m*'] }));
  const compiler = join(BINDING, 'node_modules/typescript/bin/tsc');
  // The compiler lists the files that it has checked, and their errors.
  const compiled = run(process.execPath, [compiler, '--listFiles'], { cwd: path });
  const { stdout } = await compiled.catch((error) => error);
  const lines = stdout.trim().split('\n');
  assert.deepEqual(lines.filter((line) => !line.startsWith('/')), []);
  const checkedTwice = all.filter(({ language }) => language === 'js');
  const files = lines.filter((line) => /script-\d/.test(line));
  assert.equal(files.length, all.length + checkedTwice.length);
});

test('the first program with the store counts its runs', async (t) => {
  const path = project(t);
  copyFileSync(join(ROOT, 'examples/hello/store.mjs'), join(path, 'store.mjs'));
  for (const count of [1, 2]) {
    const output = await run(process.execPath, ['store.mjs'], { cwd: path });
    assert.deepEqual(output, { stdout: `the counter is ${count}\n`, stderr: '' });
  }
});

test('the program in the guide to replicated objects counts its runs', async (t) => {
  const path = project(t);
  copyFileSync(join(ROOT, 'examples/hello/replicated.mjs'), join(path, 'replicated.mjs'));
  for (const count of [1, 2]) {
    const output = await run(process.execPath, ['replicated.mjs'], { cwd: path });
    assert.deepEqual(output, { stdout: `the counter is ${count}\n`, stderr: '' });
  }
});

test('the program in the README with a watch and a lock prints what it says', async (t) => {
  const path = project(t);
  copyFileSync(join(ROOT, 'examples/hello/store_tour.mjs'), join(path, 'shop.mjs'));
  const output = await run(process.execPath, ['shop.mjs'], { cwd: path });
  assert.deepEqual(output, { stdout: 'put flags/dark-mode on\n', stderr: '' });
});

test('the test in the guide to testing passes', async (t) => {
  const path = project(t);
  copyFileSync(join(ROOT, 'examples/node/testing/counter.test.mjs'), join(path, 'counter.mjs'));
  const env = { ...process.env, TMPDIR: path, NODE_TEST_CONTEXT: undefined };
  const { stdout } = await run(process.execPath, ['counter.mjs'], { cwd: path, env });
  assert.match(stdout, /pass 1\n/);
});

test('the tests of the job queue in the guide to objects pass', async (t) => {
  const path = project(t);
  for (const name of ['jobs.mjs', 'jobs.test.mjs']) copyFileSync(join(ROOT, 'examples/node/objects', name), join(path, name));
  const env = { ...process.env, TMPDIR: path, NODE_TEST_CONTEXT: undefined };
  const { stdout } = await run(process.execPath, ['jobs.test.mjs'], { cwd: path, env });
  assert.match(stdout, /pass 2\n/);
});
