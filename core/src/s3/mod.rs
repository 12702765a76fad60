//! A storage in a bucket of Amazon S3, or of a server with the same interface.
//!
//! Apache's `object_store` gets the credentials, and builds, signs and repeats the requests. Each
//! call runs it on a thread and a runtime of their own, which end with the call. So nothing of
//! tokio meets the host's, or is left for a forked child.

use std::error::Error as StdError;

use object_store::aws::AmazonS3;
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutPayload};

use crate::diagnostics::printable::printable;
use crate::os::fork::fork_generation;
use crate::os::thread::{self, STACK_BYTES_MIN};
use crate::types::cancellation::StorageCall;
use crate::types::error::{Code, Error, Result};
use crate::types::storage::Storage;
use requests::RequestFailure;

mod connections;
mod requests;
mod settings;

pub(crate) use settings::S3Settings;

/// Ends a listing whose pages never do.
const PAGES_MAX: usize = 100_000;
/// Limit on the library's own words in a message.
const CAUSE_BYTES_MAX: usize = 300;

/// **Errors**: `PermissionDenied` if a server refuses a request, also for a missing bucket, and
/// `Timeout` if no attempt gets an answer. Never `NotFound`, which would tell the reader of an
/// archive that a backup is gone.
pub(crate) struct S3Storage {
    settings: S3Settings,
    client: AmazonS3,
    fork_generation: u64,
}

impl S3Storage {
    pub(crate) fn new(settings: &S3Settings) -> Result<S3Storage> {
        Ok(S3Storage {
            client: settings.client()?,
            settings: settings.clone(),
            fork_generation: fork_generation(),
        })
    }

    /// Runs `work` with the key of an object. `None` if the bucket has no such object.
    fn call<T: Send>(
        &self,
        name: &str,
        work: impl AsyncFnOnce(&AmazonS3, String) -> object_store::Result<T> + Send,
    ) -> Result<Option<T>> {
        if self.fork_generation != fork_generation() {
            // The connections and the locks are the parent's.
            return S3Storage::new(&self.settings)?.call(name, work);
        }
        let call = StorageCall::current();
        let run = move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
            Ok(call.during(|| runtime.block_on(work(&self.client, self.key(name)))))
        };
        let result = std::thread::scope(|scope| {
            let thread = thread::builder("libraft-s3", STACK_BYTES_MIN);
            let ended = thread.spawn_scoped(scope, run)?.join();
            ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        let no_thread = |error: std::io::Error| self.error(Code::ResourceExhausted, name, &error);
        let error = match result.map_err(no_thread)? {
            Ok(value) => return Ok(Some(value)),
            Err(error) => error,
        };
        let mut causes = std::iter::successors(Some(&error as &dyn StdError), |it| (*it).source());
        match causes.find_map(<dyn StdError>::downcast_ref) {
            Some(RequestFailure::NoSuchKey) => Ok(None),
            Some(RequestFailure::Failed(code, cause)) => Err(self.error(*code, name, cause)),
            None => {
                let cause = printable(&error.to_string(), CAUSE_BYTES_MAX);
                Err(self.error(Code::PermissionDenied, name, &cause))
            }
        }
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.settings.prefix)
    }

    fn error(&self, code: Code, name: &str, cause: &dyn std::fmt::Display) -> Error {
        Error::rejected(code, format!("cannot access {}: {cause}", self.display(name)))
    }
}

// `Path::parse` keeps a key byte for byte, which `Path::from` does not.
impl Storage for S3Storage {
    /// S3 stores an object atomically and durably, so `sync` has nothing to do.
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        let payload = PutPayload::from(content.to_vec());
        let put = self.call(name, async |it, key| it.put(&Path::parse(key)?, payload).await)?;
        put.map(drop).ok_or_else(|| self.error(Code::PermissionDenied, name, &"NoSuchKey"))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let got = self.call(name, async |it, key| it.get(&Path::parse(key)?).await?.bytes().await);
        let Some(object) = got? else { return Ok(false) };
        *content = object.into();
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.call(name, async |it, key| it.delete(&Path::parse(key)?).await).map(drop)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        let mut page_token = None;
        for _ in 0..PAGES_MAX {
            let options = PaginatedListOptions { page_token, ..PaginatedListOptions::default() };
            let page =
                self.call(prefix, async |it, key| it.list_paginated(Some(&key), options).await);
            let page =
                page?.ok_or_else(|| self.error(Code::PermissionDenied, prefix, &"NoSuchKey"))?;
            for object in &page.result.objects {
                // Some tools keep an empty object for each folder, whose key loses its last slash.
                let name = object.location.as_ref().strip_prefix(&self.settings.prefix);
                names.extend(name.filter(|name| name.starts_with(prefix)).map(String::from));
            }
            page_token = page.page_token;
            if page_token.is_none() {
                return Ok(names);
            }
        }
        Err(self.error(Code::Timeout, prefix, &"the listing does not end"))
    }

    fn display(&self, name: &str) -> String {
        format!("s3://{}/{}", self.settings.bucket, self.key(name))
    }
}
