'use strict';

// Checks that the package has every name that docs/api.toml lists for JavaScript, and that
// everything that it exports is documented.

const { readFileSync } = require('node:fs');
const { join } = require('node:path');
const ts = require('typescript');

const { config } = ts.readConfigFile(join(__dirname, 'tsconfig.json'), ts.sys.readFile);
const { options } = ts.parseJsonConfigFileContent(config, ts.sys, __dirname);
const entryPoints = ['lib/index.ts', 'lib/testing.ts'].map((file) => join(__dirname, file));
const program = ts.createProgram(entryPoints, options);
const checker = program.getTypeChecker();
const modules = entryPoints.map((file) => checker.getSymbolAtLocation(program.getSourceFile(file)));
const problems = [];

/** What the package exports, by name. */
const exported = new Map();
for (const symbol of modules.flatMap((module) => checker.getExportsOfModule(module))) {
  const isAlias = (symbol.flags & ts.SymbolFlags.Alias) !== 0;
  exported.set(symbol.name, isAlias ? checker.getAliasedSymbol(symbol) : symbol);
}

/**
 * The members of a class, an interface or an object, with static ones, but without internal ones.
 */
function membersOf(symbol) {
  const isValue = (symbol.flags & ts.SymbolFlags.Value) !== 0;
  const members = [
    ...checker.getDeclaredTypeOfSymbol(symbol).getProperties(),
    ...(isValue ? checker.getTypeOfSymbol(symbol).getProperties() : []),
  ];
  return members.filter((member) => {
    const [declaration] = member.declarations ?? [];
    // Skip inherited members, such as `message`, which every Error has.
    if (!declaration?.getSourceFile().fileName.startsWith(join(__dirname, 'lib'))) return false;
    const isInternal = member.getJsDocTags(checker).some(({ name }) => name === 'internal');
    return !isInternal && !ts.isPrivateIdentifier(declaration.name);
  });
}

function isDocumented(symbol) {
  return symbol.getDocumentationComment(checker).length > 0;
}

for (const [name, symbol] of exported) {
  if (!isDocumented(symbol)) problems.push(`${name} has no documentation`);
  for (const member of membersOf(symbol)) {
    // `kind` needs no documentation, because its value explains it.
    if (!isDocumented(member) && member.name !== 'kind') problems.push(`${name}.${member.name} has no documentation`);
  }
}

/**
 * Names in docs/api.toml that are neither functions nor methods, and where the package has them.
 */
const IDIOMS = {
  'options object': ['NodeOptions.directory', 'GroupOptions.groupId'],
  'async apply': ['InMemoryStateMachine.apply'],
  'return an array': ['Results'],
  Writable: ['InMemoryStateMachine.saveSnapshot'],
  Readable: ['InMemoryStateMachine.restoreSnapshot'],
};

/** The types of variables that docs/api.toml has in the place of a type. */
const VARIABLES = { err: 'LibraftError', reader: 'SnapshotReader', writer: 'SnapshotWriter' };

function has(name) {
  if (name in IDIOMS) return IDIOMS[name].every(has);
  const [variable, member] = name.replace('()', '').split('.');
  const owner = VARIABLES[variable] ?? variable;
  const symbol = exported.get(owner);
  if (symbol === undefined || member === undefined) return symbol !== undefined;
  const types = [checker.getDeclaredTypeOfSymbol(symbol), checker.getTypeOfSymbol(symbol)];
  return types.some((type) => type.getProperty(member) !== undefined);
}

const api = readFileSync(join(__dirname, '../../docs/api.toml'), 'utf8');
const listed = [...api.matchAll(/^javascript = "(.*)"$/gm)];
for (const [, names] of listed) {
  let owner;
  for (const name of names.split(', ')) {
    owner = name.startsWith('.') ? owner : name.split('.')[0];
    const whole = name.startsWith('.') ? owner + name : name;
    if (!has(whole)) problems.push(`docs/api.toml lists ${whole}, which the package lacks`);
  }
}

const [, callbacks] = /callbacks = \[([^\]]*)\]/.exec(api);
for (const [, snake] of callbacks.matchAll(/"(\w+)"/g)) {
  const name = snake.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
  if (!has(`OnDiskStateMachine.${name}`)) problems.push(`docs/api.toml lists the callback ${name}, which machines lack`);
}

const [, version] = /^version = "(.*)"$/m.exec(readFileSync(join(__dirname, '../../Cargo.toml'), 'utf8'));
if (require('./package.json').version !== version) {
  problems.push(`package.json has another version than Cargo.toml: ${version}`);
}

for (const problem of problems) console.log(problem);
process.exit(problems.length === 0 && listed.length > 0 ? 0 : 1);
