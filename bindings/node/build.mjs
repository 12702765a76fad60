// Builds dist/: the addon, its loader from @napi-rs/cli, and the JavaScript half.
//   node build.mjs [cargo profile]    by default $LIBRAFT_PROFILE, or else release
//   node build.mjs --no-addon         for a release, whose addons are in packages of their own
//
// This calls cargo itself, because `napi build` always passes --target, and so would compile the
// core again where the other languages have compiled it already.

import { execFileSync, execSync, spawnSync } from 'node:child_process';
import { copyFileSync, renameSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

process.chdir(fileURLToPath(new URL('.', import.meta.url)));
// The standard output is for npm, which prints the name of the package there.
const stdio = ['ignore', 2, 2];

const argument = process.argv[2];
if (argument !== '--no-addon' && spawnSync('cargo', ['--version']).error) {
  console.error(`cargo is missing; install Rust with:
    curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh -s -- -y && . ~/.cargo/env`);
  process.exit(1);
}

// `npm install FOLDER` in another project runs this script, but does not install its tools.
const HERE = '--prefix . --no-global --include dev';
if (spawnSync(`npm ls ${HERE}`, { shell: true }).status !== 0) {
  execSync(`npm ci --ignore-scripts --no-dry-run ${HERE}`, { stdio });
}
const { parseTriple, readNapiConfig, writeJsBinding } = await import('@napi-rs/cli');
const { binaryName, packageName, packageJson } = await readNapiConfig('package.json');

execFileSync(process.execPath, ['node_modules/typescript/bin/tsc'], { stdio });
await writeJsBinding({
  platform: true,
  outputDir: 'dist',
  jsBinding: 'binding.js',
  binaryName,
  packageName,
  version: packageJson.version,
  // The loader exports the whole addon, but is only written if there is a named export.
  idents: ['Bridge'],
});
if (argument !== '--no-addon') buildAddon(argument ?? process.env.LIBRAFT_PROFILE ?? 'release');

function buildAddon(profile) {
  const output = (program, words) =>
    execFileSync(program, words, { stdio: ['ignore', 'pipe', 2], encoding: 'utf8', maxBuffer: 1 << 26 }).trim();
  const build = ['build', '--locked', '--profile', profile, '--message-format=json-render-diagnostics'];
  const library = output('cargo', [...build, '--config=profile.release.package.libraft-node.strip=true'])
    .split('\n')
    .flatMap((line) => JSON.parse(line).filenames ?? [])
    .find((name) => /libraft_node\.(so|dylib|dll)$/.test(name));
  // On Windows the loader looks for the toolchain of Node.js, whichever one built the addon.
  const host = output('rustc', ['--print', 'host-tuple']).replace('windows-gnu', 'windows-msvc');
  // Replace the file in one step, because a running program may have the old one loaded.
  const copy = `dist/.addon.${process.pid}`;
  copyFileSync(library, copy);
  renameSync(copy, `dist/${binaryName}.${parseTriple(host).platformArchABI}.node`);
}
