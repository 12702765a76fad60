//! Sends the requests of `object_store` on the calling thread, and says what a failure means.
//!
//! The body of an error may repeat credentials, so no message quotes more than its code.

use std::fmt;
use std::io::Read;

use async_trait::async_trait;
use http_body_util::BodyExt;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use ureq::Agent;
use ureq::config::Config;
use ureq::http::header::CONTENT_LENGTH;
use ureq::http::{Method, Request, Response};

use super::connections;
use super::settings::is_word;
use crate::types::cancellation::Cancellation;
use crate::types::error::Code;
use crate::types::storage::OBJECT_BYTES_MAX;

/// How the addresses begin at which a host or a container gets its credentials.
const LINK_LOCAL: &str = "169.254.";

/// Why a request has failed.
#[derive(Debug)]
pub(super) enum RequestFailure {
    /// A missing bucket has the same status, and so has a wrong endpoint.
    NoSuchKey,
    Failed(Code, String),
}

impl fmt::Display for RequestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RequestFailure::NoSuchKey => f.write_str("NoSuchKey"),
            RequestFailure::Failed(_, cause) => f.write_str(cause),
        }
    }
}

impl std::error::Error for RequestFailure {}

/// Gives each server a pool of connections: that of the bucket, and that of the credentials.
#[derive(Debug)]
pub(super) struct PoolConnector(pub(super) Config);

impl HttpConnector for PoolConnector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(RequestSender(connections::agent(self.0.clone()))))
    }
}

#[derive(Debug)]
struct RequestSender(Agent);

#[async_trait]
impl HttpService for RequestSender {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let server = head.uri.authority().map(ToString::to_string).unwrap_or_default();
        let is_listing = head.uri.query().is_some_and(|query| query.contains("list-type="));
        let is_removal = head.method == Method::DELETE;
        let failed = |code, may_repeat: bool, cause: &str| {
            let may_repeat = may_repeat && !Cancellation::of_storage_call().is_cancelled();
            let kind = if may_repeat { HttpErrorKind::Request } else { HttpErrorKind::Unknown };
            HttpError::new(kind, RequestFailure::Failed(code, format!("{server} {cause}")))
        };
        // A removal without a clear answer may still arrive. Its caller must know: see
        // `Storage::may_vanish`.
        let mut answer = self.exchange(Request::from_parts(head, &body)).map_err(|error| {
            failed(Code::Timeout, !is_removal, &describe_silence(&error, &server))
        })?;
        let status = answer.status().as_u16();
        if answer.body().len() > OBJECT_BYTES_MAX {
            return Err(failed(Code::Corrupted, false, "has sent more than any object holds"));
        }
        if !answer.status().is_success() {
            let code = error_code(answer.body()).unwrap_or_default();
            let cause = describe_refusal(&answer, code);
            return Err(match (status, code) {
                (404, "NoSuchKey") => {
                    HttpError::new(HttpErrorKind::Unknown, RequestFailure::NoSuchKey)
                }
                (429, _) | (_, "SlowDown" | "RequestTimeout") => {
                    failed(Code::Timeout, true, &cause)
                }
                (408 | 500.., _) => failed(Code::Timeout, !is_removal, &cause),
                _ => failed(Code::PermissionDenied, false, &cause),
            });
        }
        // `object_store` would take any web page for an empty bucket.
        if is_listing && !String::from_utf8_lossy(answer.body()).contains("ListBucketResult") {
            return Err(failed(Code::PermissionDenied, false, "has answered with no listing"));
        }
        let length = answer.body().len().into();
        answer.headers_mut().insert(CONTENT_LENGTH, length);
        Ok(answer.map(Into::into))
    }
}

impl RequestSender {
    fn exchange(&self, request: Request<&[u8]>) -> Result<Response<Vec<u8>>, ureq::Error> {
        let is_local = request.uri().host().is_some_and(|host| host.starts_with(LINK_LOCAL));
        let mut configured = self.0.configure_request(request);
        if is_local {
            configured = configured.proxy(None);
        }
        let request = configured.build();
        let answer = match *request.method() {
            Method::GET | Method::DELETE => self.0.run(request.map(drop)),
            _ => self.0.run(request),
        };
        let (head, body) = answer?.into_parts();
        let mut bytes = Vec::new();
        body.into_reader().take(OBJECT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
        Ok(Response::from_parts(head, bytes))
    }
}

fn describe_silence(error: &ureq::Error, server: &str) -> String {
    let cause = match error {
        ureq::Error::BadUri(_) => "the URL is invalid".to_string(),
        error => error.to_string(),
    };
    let advice = if cause.contains("CaUsedAsEndEntity") {
        ". Its certificate must say CA:FALSE: add `-addext basicConstraints=CA:FALSE` to `openssl \
         req`"
    } else if server.starts_with(LINK_LOCAL) {
        ". It gives the credentials of a role: without one, set AWS_ACCESS_KEY_ID"
    } else {
        ""
    };
    format!("has not answered: {cause}{advice}")
}

/// The name that S3 gives an error, such as `NoSuchBucket`.
fn error_code(body: &[u8]) -> Option<&str> {
    let (_, rest) = str::from_utf8(body).ok()?.split_once("<Code>")?;
    let (code, _) = rest.split_once("</Code>")?;
    Some(code).filter(|code| is_printable(code))
}

fn describe_refusal(answer: &Response<Vec<u8>>, code: &str) -> String {
    let cause = format!("has answered {} {code}", answer.status().as_u16());
    let region = answer.headers().get("x-amz-bucket-region").and_then(|it| it.to_str().ok());
    match region.filter(|region| is_printable(region)) {
        _ if code == "InvalidObjectState" => format!("{cause}: thaw it from its cold storage"),
        Some(region) => format!("{cause}; the bucket needs AWS_REGION={region}"),
        None => cause,
    }
}

fn is_printable(word: &str) -> bool {
    word.len() <= 64 && is_word(word)
}
