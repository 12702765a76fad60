//! A storage in a bucket of Amazon S3, or of a server with the same interface.
//!
//! `rusty-s3` signs the requests, and `ureq` sends them on the caller's thread. A signed URL holds
//! credentials, and the body of an error may repeat it, so no message quotes either.

use std::io::Read;
use std::time::{Duration, Instant};

use rusty_s3::actions::ListObjectsV2;
use rusty_s3::{Bucket, Credentials, S3Action};
use ureq::Agent;
use ureq::http::{Request, Response};

use crate::types::cancellation::{Cancellation, POLL_INTERVAL};
use crate::types::error::{Code, Error, Result};
use crate::types::storage::{OBJECT_BYTES_MAX, Storage};

mod connections;
mod settings;

pub(crate) use settings::S3Settings;

/// The pause before each repetition of a request, in units of `POLL_INTERVAL`.
const PAUSES: [u32; 4] = [0, 1, 4, 10];
/// No attempt begins later, so that a node gets the cause before it stops waiting for the call.
const RETRY_TIME_MAX: Duration = Duration::from_secs(15);
/// Ends a listing whose pages never do.
const LIST_TIME_MAX: Duration = Duration::from_secs(600);
/// As much as S3 lets clocks differ.
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);

/// **Errors**: `PermissionDenied` if the server refuses a request, also for a missing bucket, and
/// `Timeout` if no attempt gets an answer. Never `Io` or `NotFound`, which would tell the reader of
/// an archive that a backup is damaged or gone.
pub(crate) struct S3Storage {
    agent: Agent,
    bucket: Bucket,
    credentials: Credentials,
    prefix: String,
}

impl S3Storage {
    pub(crate) fn new(settings: &S3Settings) -> Result<S3Storage> {
        let bucket = settings.bucket()?;
        Ok(S3Storage {
            agent: connections::agent(settings, bucket.base_url().scheme() == "https")?,
            bucket,
            credentials: settings.credentials(),
            prefix: settings.prefix.clone(),
        })
    }

    /// Returns the body of the answer, or nothing if the bucket has no such object. All requests
    /// are idempotent, so it repeats those that fail for a reason that may pass.
    fn request<'a, A: S3Action<'a>>(
        &self,
        name: &str,
        action: A,
        content: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>> {
        let url = action.sign(SIGNATURE_LIFETIME);
        let begun = Instant::now();
        let mut pauses = PAUSES.into_iter();
        loop {
            let cause = match self.exchange(A::METHOD.to_str(), url.as_str(), content) {
                Ok(answer) if answer.body().len() > OBJECT_BYTES_MAX => {
                    return Err(self.error(Code::Corrupted, name, "it is too large"));
                }
                Ok(answer) if answer.status().is_success() => return Ok(Some(answer.into_body())),
                Ok(answer) => {
                    let status = answer.status().as_u16();
                    let code = error_code(answer.body()).unwrap_or_default();
                    let cause = describe_refusal(&answer, code);
                    match (status, code) {
                        // A missing bucket has the same status, and so has a wrong endpoint.
                        (404, "NoSuchKey") => return Ok(None),
                        (408 | 429 | 500.., _) | (_, "RequestTimeout") => cause,
                        _ => return Err(self.error(Code::PermissionDenied, name, &cause)),
                    }
                }
                Err(ureq::Error::BadUri(_)) => "its URL is invalid".to_string(),
                Err(error) => error.to_string(),
            };
            if begun.elapsed() > RETRY_TIME_MAX || !pauses.next().is_some_and(pause) {
                return Err(self.error(Code::Timeout, name, &cause));
            }
        }
    }

    fn exchange(
        &self,
        method: &str,
        url: &str,
        content: Option<&[u8]>,
    ) -> Result<Response<Vec<u8>>, ureq::Error> {
        let request = Request::builder().method(method).uri(url);
        let answer = match content {
            Some(content) => self.agent.run(request.body(content)?),
            None => self.agent.run(request.body(())?),
        };
        let (head, body) = answer?.into_parts();
        let mut bytes = Vec::new();
        body.into_reader().take(OBJECT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
        Ok(Response::from_parts(head, bytes))
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn error(&self, code: Code, name: &str, cause: &str) -> Error {
        let server = self.bucket.base_url().authority();
        Error::rejected(code, format!("cannot access {} at {server}: {cause}", self.display(name)))
    }
}

impl Storage for S3Storage {
    /// S3 stores an object atomically and durably, so `sync` has nothing to do.
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        let key = self.key(name);
        let action = self.bucket.put_object(Some(&self.credentials), &key);
        let answer = self.request(name, action, Some(content))?;
        answer.map(drop).ok_or_else(|| self.error(Code::PermissionDenied, name, "NoSuchKey"))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let key = self.key(name);
        let action = self.bucket.get_object(Some(&self.credentials), &key);
        let Some(object) = self.request(name, action, None)? else { return Ok(false) };
        *content = object;
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        let key = self.key(name);
        self.request(name, self.bucket.delete_object(Some(&self.credentials), &key), None).map(drop)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let begun = Instant::now();
        let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
        action.with_prefix(self.key(prefix));
        let mut names = Vec::new();
        while begun.elapsed() < LIST_TIME_MAX {
            let body = self.request(prefix, action.clone(), None)?.unwrap_or_default();
            let Ok(page) = ListObjectsV2::parse_response(&String::from_utf8_lossy(&body)) else {
                return Err(self.error(Code::PermissionDenied, prefix, "the answer is no listing"));
            };
            // Some servers and tools keep an empty object for each folder.
            for object in page.contents.iter().filter(|it| !it.key.ends_with('/')) {
                names.extend(object.key.strip_prefix(&self.prefix).map(String::from));
            }
            let Some(token) = page.next_continuation_token else { return Ok(names) };
            action.with_continuation_token(token);
        }
        Err(self.error(Code::Timeout, prefix, "the listing does not end"))
    }

    fn display(&self, name: &str) -> String {
        format!("s3://{}/{}", self.bucket.name(), self.key(name))
    }
}

/// Returns false as soon as the call is cancelled.
fn pause(intervals: u32) -> bool {
    let call = Cancellation::of_storage_call();
    for _ in (0..intervals).take_while(|_| !call.is_cancelled()) {
        std::thread::sleep(POLL_INTERVAL);
    }
    !call.is_cancelled()
}

/// The name that S3 gives an error, such as `NoSuchBucket`.
fn error_code(body: &[u8]) -> Option<&str> {
    let (_, rest) = str::from_utf8(body).ok()?.split_once("<Code>")?;
    let (code, _) = rest.split_once("</Code>")?;
    Some(code).filter(|code| is_printable(code))
}

fn describe_refusal(answer: &Response<Vec<u8>>, code: &str) -> String {
    let cause = format!("the server answered {} {code}", answer.status().as_u16());
    let region = answer.headers().get("x-amz-bucket-region").and_then(|it| it.to_str().ok());
    match region.filter(|region| is_printable(region)) {
        Some(region) => format!("{cause}; the bucket needs AWS_REGION={region}"),
        None => cause,
    }
}

fn is_printable(word: &str) -> bool {
    word.len() <= 64 && settings::is_word(word)
}
