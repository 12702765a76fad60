'use strict';

// Writes package.json into the folder of a package, with the platforms of the binaries in it.

const { readdirSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
// Users do not need the development dependencies.
const { devDependencies, ...manifest } = require('./package.json');

const [folder] = process.argv.slice(2);
const platforms = readdirSync(join(folder, 'dist'))
  .filter((name) => name.endsWith('.node'))
  .map((name) => name.split('.')[1].split('-'));
const column = (i) => [...new Set(platforms.map((parts) => parts[i]))].sort();

manifest.os = column(0);
manifest.cpu = column(1);
// On any other system, npm refuses a package that names a C library.
if (manifest.os.join() === 'linux') manifest.libc = column(2);
writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
