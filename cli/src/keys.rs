//! Reads the cluster key and the backup key, and derives the keys of clients.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use libraft::internals::security::saved_text;
use libraft::{BackupKey, ClientRole};
use libraft_shared::units;

use crate::result::CliResult;

pub const KEY_VARIABLE: &str = "LIBRAFT_CLUSTER_KEY";
const BACKUP_KEY_VARIABLE: &str = "LIBRAFT_BACKUP_KEY";

/// A command line never has the key, since other users can read it.
#[derive(Args, Default)]
pub struct ClusterKeyArguments {
    /// A file with the key of the cluster, or with several during a rotation
    #[arg(long, value_name = "FILE")]
    pub cluster_key_file: Option<PathBuf>,
}

impl ClusterKeyArguments {
    pub fn is_file(&self) -> bool {
        self.cluster_key_file.is_some()
    }

    pub fn read(&self) -> CliResult<Option<String>> {
        read_keys(self.cluster_key_file.as_deref(), KEY_VARIABLE)
    }
}

#[derive(Args, Default)]
pub struct BackupKeyArguments {
    /// A file with the key of the backups, and older ones; or else the variable LIBRAFT_BACKUP_KEY
    #[arg(long, value_name = "FILE")]
    pub backup_key_file: Option<PathBuf>,
}

impl BackupKeyArguments {
    pub fn is_file(&self) -> bool {
        self.backup_key_file.is_some()
    }

    /// The value of the option `backup_key`.
    pub fn read(&self) -> CliResult<String> {
        let is_empty = |keys: std::ffi::OsString| keys.to_string_lossy().trim().is_empty();
        if !self.is_file() && std::env::var_os(BACKUP_KEY_VARIABLE).is_some_and(is_empty) {
            return Err(
                format!("{BACKUP_KEY_VARIABLE} is empty: unset it for plain backups").into()
            );
        }
        match read_keys(self.backup_key_file.as_deref(), BACKUP_KEY_VARIABLE)? {
            // It must not pass for the wish to have plain backups.
            Some(keys) if keys.is_empty() => Err("the --backup-key-file is empty".into()),
            keys => Ok(keys.unwrap_or_default()),
        }
    }

    pub fn keys(&self) -> CliResult<Vec<BackupKey>> {
        Ok(BackupKey::parse_list(&self.read()?)?)
    }
}

fn read_keys(file: Option<&Path>, variable: &str) -> CliResult<Option<String>> {
    let Some(path) = file else {
        return Ok(std::env::var(variable).ok().filter(|keys| !keys.is_empty()));
    };
    let failed = |error| format!("cannot read {}: {error}", path.display());
    Ok(Some(saved_text(std::fs::read(path).map_err(failed)?)))
}

/// Derive the key of a client from the cluster key
///
/// The result is a secret, but gives only its role, until it expires. The cluster key comes from
/// --cluster-key-file, or else from the variable LIBRAFT_CLUSTER_KEY.
#[derive(Args)]
#[command(after_help = "Example:
  raftctl client-key --cluster shop --name web --role write --days 90 > web.key")]
pub struct ClientKeyArguments {
    /// The name of the cluster
    #[arg(long, value_name = "NAME")]
    cluster: String,
    /// The client's name in the logs of the nodes
    #[arg(long)]
    name: String,
    /// read, write or admin
    #[arg(long)]
    role: ClientRole,
    /// For how long the key is valid
    #[arg(long, default_value = "365", value_parser = validity)]
    days: Duration,
    #[command(flatten)]
    cluster_keys: ClusterKeyArguments,
}

pub fn derive(
    ClientKeyArguments { cluster, name, role, days, cluster_keys }: &ClientKeyArguments,
) -> CliResult<()> {
    let missing = || format!("give the cluster key in {KEY_VARIABLE}, or with --cluster-key-file");
    let cluster_key = cluster_keys.read()?.ok_or_else(missing)?;
    println!("{}", libraft::generate_client_key(&cluster_key, cluster, name, *role, *days)?);
    Ok(())
}

/// A bare number is days.
fn validity(text: &str) -> Result<Duration, &'static str> {
    let days = text.parse::<u32>().map(|days| Duration::from_secs(u64::from(days) * 86_400));
    let length = days.ok().or_else(|| units::duration(text)).filter(|length| !length.is_zero());
    length.ok_or("must be a number of days, or a duration such as 12h or 90d")
}
