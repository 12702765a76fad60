'use strict';

// The Node.js driver: see tests/conformance/PROTOCOL.md.

const { createInterface } = require('node:readline');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { Host } = require('./host.js');
const { exitCase } = require('./exit.js');
const { answer, hex, parse, printLine } = require('./line.js');

/** Serves input lines until end-of-file, and then exits immediately. */
async function serve() {
  printLine(`! driver language=node runtime=${hex(process.execPath)} protocol=1`);
  const host = new Host();
  for await (const line of createInterface({ input: process.stdin })) {
    const request = parse(line);
    // `serve` begins the call before its first `await`, so calls begin in the order of lines.
    host.serve(request).then(
      (words) => answer(request.id, words),
      (error) => answer(request.id, error),
    );
    // A call that needs only one turn of the event loop, such as starting a group, completes
    // before the next.
    await nextTurn();
  }
  process.exit(0);
}

const [mode, ...rest] = process.argv.slice(2);
if (mode === undefined) {
  void serve();
} else if (mode === 'exit' && rest.length === 2) {
  exitCase(...rest);
} else {
  console.error('usage: driver.js [exit CASE DIRECTORY]');
  process.exit(2);
}
