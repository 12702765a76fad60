'use strict';

// The package as a user gets it: the tarball, installed into an empty directory, without this
// checkout.

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { existsSync, mkdirSync, readFileSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { promisify } = require('node:util');
const { ROOT, folder } = require('./support.js');

const run = promisify(execFile);

/** Made by run-tests. */
const PACKAGE = process.env.LIBRAFT_PACKAGE ?? join(ROOT, 'target/node/libraft-0.1.0.tgz');

test('npm installs the package, and a program uses it at once', async (t) => {
  const path = folder(t);
  // `npm init` writes such a file, too. Without it, npm looks for a project in the parent folders.
  writeFileSync(join(path, 'package.json'), '{ "private": true }');
  const npm = ['install', '--offline', '--no-audit', '--no-fund', '--ignore-scripts', PACKAGE];
  await run('npm', npm, { cwd: path });
  const installed = join(path, 'node_modules/libraft');
  for (const name of ['README.md', 'LICENSE', 'THIRD-PARTY-LICENSES', 'dist/index.d.ts']) {
    assert.ok(existsSync(join(installed, name)), `the package lacks ${name}`);
  }
  for (const page of ['README.md', 'manual/README.md', 'manual/docs/operations.md']) {
    for (const [, link] of readFileSync(join(installed, page), 'utf8').matchAll(/\]\(([\w./-]+)[#)]/g)) {
      assert.ok(existsSync(join(installed, page, '..', link)), `${page} links to ${link}`);
    }
  }
  assert.match(readFileSync(join(installed, 'THIRD-PARTY-LICENSES'), 'utf8'), /^ +napi \d/m);
  const { dependencies, devDependencies, os, cpu } = require(join(installed, 'package.json'));
  assert.deepEqual([os, cpu], [[process.platform], [process.arch]]);
  assert.deepEqual([dependencies, devDependencies], [undefined, undefined]);

  const [, program] = /```js\n(import [^]*?)```/.exec(readFileSync(join(installed, 'README.md'), 'utf8'));
  writeFileSync(join(path, 'hello.mjs'), program);
  // Hide this checkout from the program.
  const env = { PATH: process.env.PATH, HOME: path };
  const { stdout } = await run(process.execPath, ['hello.mjs'], { cwd: path, env });
  assert.equal(stdout, 'the counter is 1\n');
  const required = await run(process.execPath, ['-p', 'require("libraft").version'], { cwd: path, env });
  assert.equal(required.stdout, `${require('../package.json').version}\n`);
});

test('the package has each binary that is found, and names only their systems', async (t) => {
  const path = folder(t);
  const pack = () => run(join(ROOT, 'bindings/node/package'), ['native', 'out'], { cwd: path });
  await assert.rejects(pack(), /has no binary for Node.js/);
  const binaries = {
    'linux-x64-glibc': 'x86_64-unknown-linux-gnu/liblibraft_node.so',
    'linux-arm64-musl': 'aarch64-unknown-linux-musl/liblibraft_node.so',
    'win32-x64': 'x86_64-pc-windows-gnu/libraft_node.dll',
  };
  for (const file of Object.values(binaries)) {
    mkdirSync(join(path, 'native', file, '..'), { recursive: true });
    writeFileSync(join(path, 'native', file), file);
  }
  await run('tar', ['xf', (await pack()).stdout.trim()], { cwd: path });
  for (const [platform, file] of Object.entries(binaries)) {
    assert.equal(readFileSync(join(path, `package/dist/libraft.${platform}.node`), 'utf8'), file);
  }
  const { os, cpu, libc } = require(join(path, 'package/package.json'));
  assert.deepEqual([os, cpu, libc], [['linux', 'win32'], ['arm64', 'x64'], undefined]);
});
