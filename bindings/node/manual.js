'use strict';

// Turns the links of a package's manual into plain text, if the package lacks their targets.

const { existsSync, readFileSync, writeFileSync } = require('node:fs');
const { dirname, join } = require('node:path');

const RELATIVE_LINK = /\[([^[\]]+)\]\(([\w./-]+)(?:#[^)]*)?\)/g;

for (const page of process.argv.slice(2)) {
  const keep = (link, text, target) => (existsSync(join(dirname(page), target)) ? link : text);
  // Every second part is a block of code.
  const parts = readFileSync(page, 'utf8').split('```');
  writeFileSync(page, parts.map((part, i) => (i % 2 ? part : part.replace(RELATIVE_LINK, keep))).join('```'));
}
