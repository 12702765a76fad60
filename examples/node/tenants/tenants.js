#!/usr/bin/env node
'use strict';

/*
 * tenants: a service with one replicated SQLite database for each tenant.
 *
 * Each tenant is a group of a catalog, and every process has a replica of each. All groups are
 * backed up into one archive. The program has no code for disasters: `raftctl recover` and
 * `raftctl restore` work on it as it is. `make demo-disaster` shows both.
 *
 * Give all three processes the same --member, --archive and LIBRAFT_CLUSTER_KEY, at every start:
 *
 *     node tenants.js --node 1 --directory data-1 --listen 127.0.0.1:7001 --archive backups \
 *         --member 1=127.0.0.1:7001 --member 2=127.0.0.1:7002 --member 3=127.0.0.1:7003
 *
 * Each line of the standard input is a command, which gets one line: `ok [RESULT]` or
 * `error CODE MESSAGE`. Tenants are numbered from 2, since the catalog is group 1.
 *
 *     create TENANT
 *     pay TENANT PAYMENT CENTS    books a payment once, however often its name is repeated
 *     drop TENANT                 drops the table of payments, and answers with the entry's index
 *     sum TENANT                  the cents of all payments. Linearizable.
 */

const { closeSync, fsyncSync, openSync, renameSync, rmSync } = require('node:fs');
const fs = require('node:fs/promises');
const path = require('node:path');
const { createInterface } = require('node:readline');
const { parseArgs } = require('node:util');
const Database = require('better-sqlite3');
const libraft = require('libraft');

const CATALOG = 1;
const FILE = 'ledger.db';
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS payments(name TEXT PRIMARY KEY, cents INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS applied(id INTEGER PRIMARY KEY, entry INTEGER NOT NULL);
  INSERT OR IGNORE INTO applied VALUES (0, 0);
`;

/** The state machine of one tenant. Its folder holds the database, and snapshots in `scratch`. */
class Ledger {
  kind = 'on-disk';
  #folder;
  #file;
  #scratch;
  #database;

  constructor(folder) {
    this.#folder = folder;
    this.#file = path.join(folder, FILE);
    this.#scratch = path.join(folder, 'scratch');
  }

  async open() {
    await fs.rm(this.#scratch, { recursive: true, force: true });
    await fs.mkdir(this.#scratch, { recursive: true });
    syncFolder(path.dirname(this.#folder));
    this.#connect();
    return this.#database.prepare('SELECT entry FROM applied').pluck().get();
  }

  #connect() {
    this.#database = new Database(this.#file);
    // No other process may read the file, because a restore replaces it.
    this.#database.pragma('locking_mode = EXCLUSIVE');
    // Commits need no sync: libraft applies again what a power failure has undone.
    this.#database.pragma('journal_mode = WAL');
    this.#database.pragma('synchronous = NORMAL');
    this.#database.exec(SCHEMA);
  }

  apply(entries) {
    const insert = this.#database.prepare('INSERT OR IGNORE INTO payments VALUES (?, ?)');
    this.#database.transaction(() => {
      for (const { data } of entries) {
        const payment = JSON.parse(data);
        if (payment) insert.run(payment);
        else this.#database.exec(`DROP TABLE payments; ${SCHEMA}`);
      }
      this.#database.prepare('UPDATE applied SET entry = ?').run(entries.at(-1).index);
    })();
  }

  sync() {
    this.#database.pragma('wal_checkpoint(FULL)');
  }

  // A copy suits small databases. examples/c/sql.c saves a large one in place.
  async prepareSnapshot() {
    const copy = await fs.mkdtemp(path.join(this.#scratch, 'copy-'));
    await this.#database.backup(path.join(copy, FILE)).catch((error) => {
      this.releaseSnapshot(copy);
      throw error;
    });
    return copy;
  }

  saveSnapshot(writable, copy) {
    return writable.writeFolder(copy);
  }

  releaseSnapshot(copy) {
    rmSync(copy, { recursive: true, force: true });
  }

  async restoreSnapshot(readable) {
    const received = path.join(this.#scratch, 'received');
    await fs.rm(received, { recursive: true, force: true });
    await readable.readFolder(received);
    // This removes the write-ahead log, which must not meet the new file, even after a crash.
    // Nothing is awaited from here on, so `sum` never finds the database closed.
    this.#database.pragma('journal_mode = DELETE');
    this.#database.close();
    syncFolder(this.#folder);
    renameSync(path.join(received, FILE), this.#file);
    syncFolder(this.#folder);
    this.#connect();
  }

  destroy() {
    this.#database?.close();
  }

  sum() {
    return this.#database.prepare('SELECT coalesce(sum(cents), 0) FROM payments').pluck().get();
  }
}

function syncFolder(folder) {
  const descriptor = openSync(folder);
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Gives the catalog a ledger for each group that it starts on this node. */
class Ledgers {
  #root;
  #running = new Map();

  constructor(root) {
    this.#root = root;
  }

  start({ groupId }) {
    const ledger = new Ledger(path.join(this.#root, String(groupId)));
    this.#running.set(groupId, ledger);
    return ledger;
  }

  async delete({ groupId }) {
    this.#running.delete(groupId);
    await fs.rm(path.join(this.#root, String(groupId)), { recursive: true, force: true });
    syncFolder(this.#root);
  }

  of(groupId) {
    return this.#running.get(groupId);
  }
}

function readOptions() {
  const text = { type: 'string' };
  const options = { node: text, directory: text, listen: text, archive: text };
  const { values } = parseArgs({ options: { ...options, member: { ...text, multiple: true } } });
  const missing = [...Object.keys(options), 'member'].find((name) => !values[name]);
  if (missing) throw new Error(`--${missing} is missing`);
  const members = values.member.map((member) => member.split('='));
  return { ...values, members: members.map(([id, address]) => ({ nodeId: BigInt(id), address })) };
}

async function main() {
  const options = readOptions();
  libraft.setLogger(({ message }) => console.error(message));
  const root = path.join(options.directory, 'tenants');
  await fs.mkdir(root, { recursive: true });
  const node = await libraft.Node.open({
    cluster: 'tenants',
    nodeId: BigInt(options.node),
    directory: path.join(options.directory, 'raft'),
    listenAddress: options.listen,
    clusterKey: process.env.LIBRAFT_CLUSTER_KEY,
  });
  const ledgers = new Ledgers(root);
  const catalog = node.startCatalog(
    {
      groupId: CATALOG,
      initialMembers: options.members,
      // These hold for every tenant.
      backupTo: new libraft.DirectoryStorage(options.archive),
      backupRetentionMs: 7 * 24 * 3600 * 1000,
    },
    ledgers,
  );

  function groupOf(tenant) {
    const group = ledgers.of(tenant) && node.group(tenant);
    if (!group) throw new Error(`tenant ${tenant} does not run here`);
    return group;
  }
  const commands = {
    __proto__: null,
    async create(groupId) {
      await catalog.createGroup({ groupId, members: options.members.map((it) => it.nodeId) });
    },
    async pay(tenant, payment, cents) {
      // Checked here, because an entry that `apply` cannot handle would stop every replica.
      if (!/^\d{1,12}$/.test(cents)) throw new Error('usage: pay TENANT PAYMENT CENTS');
      await groupOf(tenant).propose(JSON.stringify([payment, Number(cents)]));
    },
    async drop(tenant) {
      return String((await groupOf(tenant).propose('null')).index);
    },
    async sum(tenant) {
      await groupOf(tenant).readIndex();
      return ledgers.of(tenant).sum();
    },
  };

  for await (const line of createInterface({ input: process.stdin })) {
    const [name, tenant = '', ...words] = line.trim().split(/\s+/);
    try {
      if (!commands[name]) throw new Error(`there is no command '${name}'`);
      console.log('ok', (await commands[name](BigInt(tenant), ...words)) ?? '');
    } catch (error) {
      console.log('error', error.code ?? 'INVALID_ARGUMENT', error.message);
    }
  }
  await node.close();
}

main().catch((error) => {
  console.error(`tenants: ${error.message}`);
  process.exit(1);
});
