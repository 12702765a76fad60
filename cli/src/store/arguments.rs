//! The arguments of the commands for a store, and their help texts.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use libraft::store::{KeyRange, LimitChanges};

use crate::target::GroupTarget;
use crate::text::{bytes, milliseconds, positive_seconds};

#[derive(Subcommand)]
pub enum StoreSubcommand {
    /// Print the value of a key in a store; exit with 3 if it does not exist
    ///
    /// The exit code is 0 if the key exists, 3 if it does not, 1 if the store could not be read,
    /// and 2 for a wrong command line. A prefix without keys is no failure.
    ///
    /// With --prefix, prints one line for each key: the key, a tab and the value, with special
    /// characters escaped.
    #[command(
        after_help = "Examples:\n  raftctl get flags/dark-mode\n  raftctl get --prefix flags/"
    )]
    Get {
        #[command(flatten)]
        group: GroupTarget,
        #[command(flatten)]
        keys: Keys,
        /// Read the keys as they were at this revision
        #[arg(long, default_value_t = 0, hide_default_value = true)]
        revision: u64,
        /// Print at most this many keys
        #[arg(long, default_value_t = 0, hide_default_value = true, requires = "prefix")]
        limit: u64,
        /// Print no values
        #[arg(long, requires = "prefix")]
        keys_only: bool,
        /// Also count the keys beyond the limit
        #[arg(long, requires = "limit")]
        count: bool,
        /// Read what this node has applied, which works without a leader and may be stale
        #[arg(long)]
        local: bool,
        /// Begin with the last key
        #[arg(long, requires = "prefix")]
        reverse: bool,
    },
    /// Create or replace a key in a store
    #[command(
        after_help = "Examples:\n  raftctl put flags/dark-mode on\n  raftctl put config < app.toml"
    )]
    Put {
        #[command(flatten)]
        group: GroupTarget,
        key: OsString,
        /// The value; by default, the standard input
        #[arg(allow_negative_numbers = true)]
        value: Option<OsString>,
        /// Delete the key after this long, unless it is put again
        #[arg(long, value_name = "SECONDS", value_parser = positive_seconds)]
        ttl: Option<Duration>,
    },
    /// Delete a key, or all keys with a prefix, from a store
    ///
    /// More than 10,000 keys are deleted in parts, between which other writes go on.
    Delete {
        #[command(flatten)]
        group: GroupTarget,
        #[command(flatten)]
        keys: Keys,
        /// Do not ask for confirmation if the prefix is empty
        #[arg(long)]
        yes: bool,
    },
    /// Print the changes of a key, or of all keys with a prefix, until Ctrl-C
    ///
    /// Each line has the revision, `put` or `delete`, the key and the value, separated by tabs.
    Watch {
        #[command(flatten)]
        group: GroupTarget,
        #[command(flatten)]
        keys: Keys,
        /// Begin after this revision, instead of now
        #[arg(long, value_name = "REVISION")]
        after: Option<u64>,
    },
    /// Run a command while holding a lock of a store, and exit with its code
    ///
    /// The command gets the fencing token in LIBRAFT_LOCK_TOKEN. If the lock cannot be renewed, the
    /// command gets SIGTERM a fifth of the TTL before it is lost, and then SIGKILL. Unless the
    /// standard input is a terminal, it has a process group of its own, which is killed when the
    /// command or raftctl ends. --timeout limits the wait for the lock. The exit code is 75 if the
    /// lock was not acquired, or was lost.
    #[command(
        after_help = "Example, in the crontab of every node:\n  raftctl lock --no-wait report -- ./send-report"
    )]
    Lock(LockArguments),
    #[command(hide = true)]
    LockWatchdog,
    /// List the leases of a store, including those of locks, with their keys
    ///
    /// The remaining time is an estimate. The table has the first key of each, and --json all keys.
    Leases(GroupTarget),
    /// End a lease at once, and delete its keys
    ///
    /// Its holder may count it as valid until its next renewal. So the next holder of a lock may
    /// overlap with it: stop the holder first.
    RevokeLease {
        #[command(flatten)]
        group: GroupTarget,
        /// The id of the lease, as `leases` shows it
        id: u64,
    },
    /// Show the size and the limits of a store, or change its limits
    #[command(after_help = "Example:\n  raftctl store --quota-bytes 4GiB --history-ms 10m")]
    Store {
        #[command(flatten)]
        group: GroupTarget,
        #[command(flatten)]
        limits: NewLimits,
    },
    /// Print the keys of a store at one revision, as JSON Lines
    ///
    /// Each line has `key` and `value`, or `key_hex` and `value_hex` for what is not UTF-8. A key
    /// with a lease has its remaining `ttl_ms`. The export must end before its revision is
    /// compacted: see `store --history-ms`.
    #[command(after_help = "Example:\n  raftctl export --prefix flags/ > flags.jsonl")]
    Export {
        #[command(flatten)]
        group: GroupTarget,
        /// Only the keys that start with this
        #[arg(long, default_value = "", hide_default_value = true)]
        prefix: OsString,
        /// Read the keys as they were at this revision
        #[arg(long, default_value_t = 0, hide_default_value = true)]
        revision: u64,
    },
    /// Put the keys of an export into a store
    ///
    /// They replace keys of the same names, and get new revisions. An import is not atomic: after
    /// an error, repeat it.
    Import {
        #[command(flatten)]
        group: GroupTarget,
        /// The export; by default, the standard input
        file: Option<PathBuf>,
    },
    /// Give the free space in the file of a store on disk back to the system
    ///
    /// Run it on the member's host, with --directory. That member serves no calls meanwhile, so
    /// take one at a time, between `drain` and `undrain`.
    Defrag {
        #[command(flatten)]
        group: GroupTarget,
        /// First drop the history, which holds deleted keys, on all members. Watches that lag fail.
        /// The last change always stays, so it puts and deletes a key under raftctl/defrag/
        #[arg(long)]
        drop_history: bool,
    },
}

#[derive(Args)]
pub struct Keys {
    pub key: OsString,
    /// Select all keys that start with KEY
    #[arg(long)]
    pub prefix: bool,
}

impl Keys {
    pub fn range(&self) -> KeyRange {
        if self.prefix {
            KeyRange::prefix(self.key.as_encoded_bytes())
        } else {
            KeyRange::key(self.key.as_encoded_bytes())
        }
    }
}

#[derive(Args)]
pub struct LockArguments {
    #[command(flatten)]
    pub group: GroupTarget,
    /// The name of the lock
    pub name: OsString,
    /// How long the lock outlives a holder that has crashed or is cut off
    #[arg(long, default_value = "10", value_name = "SECONDS", value_parser = positive_seconds)]
    pub ttl: Duration,
    /// What others see as the value of the lock's holder
    #[arg(long, default_value = "", hide_default_value = true)]
    pub value: OsString,
    /// Do not wait if the lock has another holder
    #[arg(long)]
    pub no_wait: bool,
    /// The command and its arguments
    #[arg(last = true, required = true)]
    pub command: Vec<OsString>,
}

#[derive(Args)]
pub struct NewLimits {
    /// The limit on the size of keys, history and leases
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    quota_bytes: Option<u64>,
    /// How long history is kept; 0 means for as long as the quota allows
    #[arg(long, value_name = "MS", value_parser = milliseconds)]
    history_ms: Option<u64>,
    /// How long idempotency keys are kept
    #[arg(long, value_name = "MS", value_parser = milliseconds)]
    idempotency_window_ms: Option<u64>,
    /// The limit on the memory for idempotency keys and their results
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    idempotency_bytes_max: Option<u64>,
    /// The longest TTL of a lock
    #[arg(long, value_name = "MS", value_parser = milliseconds)]
    lock_ttl_ms_max: Option<u64>,
    /// The most comparisons of a transaction, and operations in each of its branches
    #[arg(long, value_name = "COUNT")]
    operations_max: Option<u64>,
}

impl NewLimits {
    pub fn changes(&self) -> LimitChanges {
        let mut changes = LimitChanges::default();
        changes.quota_bytes = self.quota_bytes;
        changes.history_ms = self.history_ms;
        changes.idempotency_window_ms = self.idempotency_window_ms;
        changes.idempotency_bytes_max = self.idempotency_bytes_max;
        changes.lock_ttl_ms_max = self.lock_ttl_ms_max;
        changes.operations_max = self.operations_max;
        changes
    }
}
