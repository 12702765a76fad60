'use strict';

// Which binary is loaded, and the errors if none can be.

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { copyFileSync, readFileSync, symlinkSync, writeFileSync } = require('node:fs');
const { Socket } = require('node:net');
const { join } = require('node:path');
const test = require('node:test');
const { promisify } = require('node:util');
const { version } = require('libraft');
const { platformName } = require('../dist/binary.js');
const { folder, openNode } = require('./support.js');

const DIST = join(__dirname, '../dist');

/** A folder with the loader, and with the binary of this host under the name of `platform`. */
function loaderWith(t, platform) {
  const path = folder(t);
  copyFileSync(join(DIST, 'binary.js'), join(path, 'binary.js'));
  const binary = join(DIST, `libraft.${platformName()}.node`);
  if (platform) symlinkSync(binary, join(path, `libraft.${platform}.node`));
  return path;
}

/** The version or the error that a process gets which believes to run on `system` and `arch`. */
async function load(file, system, arch, env = {}) {
  const program = `
    Object.defineProperties(process, { platform: { value: '${system}' }, arch: { value: '${arch}' } });
    try { require(process.argv[1]).loadBinary().version() } catch (error) { error.message }`;
  const { stdout } = await promisify(execFile)(process.execPath, ['-p', program, file], { env });
  return stdout.trim();
}

/** An environment whose processes map a library with the name of musl's. */
function likeMusl(path) {
  const [library] = /\/\S*\/(libgcc_s|ld-musl)\S*/.exec(readFileSync('/proc/self/maps', 'utf8'));
  copyFileSync(library, join(path, 'ld-musl-x86_64.so.1'));
  return { LD_PRELOAD: join(path, 'ld-musl-x86_64.so.1') };
}

test('each platform loads the binary that has its name', async (t) => {
  const own = platformName().split('-')[2];
  const linux = [...new Set([own, 'musl'])].flatMap((libc) => [`linux-x64-${libc}`, `linux-arm64-${libc}`]);
  for (const platform of [...linux, 'darwin-arm64', 'darwin-x64', 'win32-x64']) {
    const [system, arch, libc] = platform.split('-');
    const path = loaderWith(t, platform);
    const env = libc === 'musl' ? likeMusl(path) : {};
    assert.equal(await load(join(path, 'binary.js'), system, arch, env), version);
  }
});

test('the error says whether a binary is unsupported, missing, damaged or bundled away', async (t) => {
  const path = loaderWith(t);
  const loader = join(path, 'binary.js');
  assert.match(await load(loader, 'win32', 'arm64'), /does not support win32-arm64; it supports linux/);
  assert.match(await load(loader, 'darwin', 'x64'), /^this package of libraft has no binary for darwin-x64/);
  writeFileSync(join(path, 'libraft.win32-x64.node'), 'damaged');
  assert.match(await load(loader, 'win32', 'x64'), /for win32-x64 cannot be loaded: .*libraft.win32/);
  copyFileSync(loader, join(path, 'bundle.js'));
  assert.match(await load(join(path, 'bundle.js'), 'darwin', 'x64'), /`--external:libraft`/);
});

test('on Windows, supplied connections are refused', async (t) => {
  const path = folder(t);
  const node = await openNode(path);
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value: 'win32' });
  try {
    const refusal = { code: 'UNSUPPORTED', message: /not supported on Windows/ };
    assert.throws(() => node.accept(new Socket()), refusal);
    await assert.rejects(openNode(path, 2n, { connector: () => new Socket() }), refusal);
  } finally {
    Object.defineProperty(process, 'platform', { value: platform });
  }
});
