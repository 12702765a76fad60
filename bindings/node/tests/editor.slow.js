'use strict';

// Editors show documentation for the name under the cursor. Like them, this test gets it from the
// TypeScript compiler.

const assert = require('node:assert/strict');
const { join } = require('node:path');
const test = require('node:test');
const ts = require('typescript');

/** In each line `^` marks a name, whose documentation must match the expression. */
const LINES = [
  ['libraft.Code.^OVERWRITTEN;', /A new leader took over/],
  ["libraft.Node.open({ cluster: 'c', nodeId: 1, directory: 'd', ^tickMs: 20 });", /By default 100 ms/],
  ['group.status().^snapshotIndex;', /newest snapshot; 0 if there is none/],
  ["group.^propose('x');", /Any member may be asked[^]*Ask the state machine/],
  ['machine.^sync();', /Makes durable everything/],
  ['event.^bytes;', /bytes sent or received/],
];

const HEAD = `import * as libraft from '..';
declare const group: libraft.Group;
declare const machine: libraft.OnDiskStateMachine;
declare const event: libraft.SnapshotSendingEvent;
`;

test('an editor explains codes, options, fields, methods and callbacks where they are written', () => {
  const name = join(__dirname, 'editor.ts');
  const program = HEAD + LINES.map(([line]) => line.replace('^', '')).join('\n');
  const read = (file) => (file === name ? program : ts.sys.readFile(file));
  const service = ts.createLanguageService({
    ...ts.sys,
    useCaseSensitiveFileNames: () => true,
    getCompilationSettings: () => ({ module: ts.ModuleKind.Node16, types: [] }),
    getScriptFileNames: () => [name],
    getScriptVersion: () => '1',
    getScriptSnapshot: (file) => ts.ScriptSnapshot.fromString(read(file) ?? ''),
    getCurrentDirectory: () => __dirname,
    getDefaultLibFileName: ts.getDefaultLibFilePath,
  });
  let start = HEAD.length;
  for (const [line, words] of LINES) {
    const shown = service.getQuickInfoAtPosition(name, start + line.indexOf('^'));
    const text = ts.displayPartsToString(shown?.documentation).replace(/\s+/g, ' ');
    assert.match(text, words, line);
    start += line.length;
  }
});
