//! Turns the address of a storage into that storage.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::os::lock::Mutex;
use crate::os::process_local::ProcessLocal;
use crate::s3::{S3Settings, S3Storage};
use crate::snapshot::DirectoryStorage;
use crate::types::error::Result;
use crate::types::storage::Storage;

/// How the address of a bucket begins.
pub const S3_SCHEME: &str = "s3://";

/// The storages in use, and the last one that was opened.
static OPENED: ProcessLocal<Mutex<BTreeMap<StoragePlace, Arc<dyn Storage>>>> = ProcessLocal::new();

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum StoragePlace {
    Folder(PathBuf),
    Bucket(S3Settings),
}

/// Opens the storage at an address: the path of a [`DirectoryStorage`], or `s3://bucket/prefix`.
///
/// A bucket's credentials, region and endpoint come from the environment variables of AWS, which
/// are read now: see `docs/guides/snapshot-storage.md`. This call touches neither the folder nor
/// the server, so a storage that is out of order keeps no program from starting.
///
/// The same address gives the same object, so its groups share connections and listings.
///
/// **Errors**: `InvalidArgument` for an empty path, another scheme, or a bucket whose address or
/// environment is incomplete.
pub fn open_storage(address: impl AsRef<Path>) -> Result<Arc<dyn Storage>> {
    let address = address.as_ref();
    let place = match address.to_str().and_then(|text| text.strip_prefix(S3_SCHEME)) {
        Some(location) => StoragePlace::Bucket(S3Settings::from_environment(location)?),
        None => StoragePlace::Folder(DirectoryStorage::absolute_path(address)?),
    };
    let mut opened = OPENED.get().lock();
    if let Some(storage) = opened.get(&place) {
        return Ok(storage.clone());
    }
    let storage: Arc<dyn Storage> = match &place {
        StoragePlace::Folder(path) => Arc::new(DirectoryStorage::at(path)?),
        StoragePlace::Bucket(settings) => Arc::new(S3Storage::new(settings)?),
    };
    opened.retain(|_, storage| Arc::strong_count(storage) > 1);
    opened.insert(place, storage.clone());
    Ok(storage)
}

/// An absolute path without `..`. It asks no file system, since that of an archive may hang.
pub(crate) fn without_dots(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in std::path::absolute(path).unwrap_or_default().components() {
        if part == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(part);
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::error::Code;

    #[test]
    fn an_address_with_a_scheme_never_becomes_a_folder() {
        // The path types of Python and Java turn two slashes into one.
        for address in ["gs://a/b", "S3://a", "s3:/a/b", "file:///a", "https://me:hidden@host/a"] {
            let error = open_storage(address).unwrap_err();
            assert_eq!(error.code, Code::InvalidArgument, "{address}");
            assert!(!error.message.contains("hidden"), "{error}");
        }
        assert_eq!(DirectoryStorage::at("s3://a/b").unwrap_err().code, Code::InvalidArgument);
        for path in ["C:/backups", "./s3://a", "/mnt/s3://a", "./backups:old", "./~/x", "a/$b"] {
            assert!(open_storage(path).is_ok(), "{path}");
        }
    }

    #[test]
    fn what_only_a_shell_or_scp_understands_never_becomes_a_folder() {
        for path in
            ["~", "~/x", "$HOME/x", "${A}", "me@nas:/x", "nas:x", "s3//b", " s3://b", "\"s3://b\""]
        {
            assert_eq!(open_storage(path).unwrap_err().code, Code::InvalidArgument, "{path}");
        }
    }

    #[test]
    fn groups_with_one_address_share_one_storage() {
        let first = open_storage("archive").unwrap();
        assert!(!Arc::ptr_eq(&first, &open_storage("another").unwrap()));
        assert!(Arc::ptr_eq(&first, &open_storage("./archive").unwrap()));
    }
}
