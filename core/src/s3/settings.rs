//! Where a bucket is and who may use it, from its address and the environment.

use std::collections::BTreeMap;
use std::time::Duration;

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::path::Path;
use object_store::{BackoffConfig, RetryConfig};
use ureq::http::Uri;

use super::connections;
use super::requests::PoolConnector;
use crate::types::error::{Code, Error, Result};

/// No attempt begins later, so that a node gets the cause before it stops waiting for the call.
const RETRY_TIME_MAX: Duration = Duration::from_secs(15);
const RETRIES_MAX: usize = 4;
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Each list is a source of credentials, if all of its variables are set.
const CREDENTIAL_SOURCES: [&[&str]; 4] = [
    &["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
    &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
    &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
    &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
];

/// Not `Debug`, because it holds secrets. No error repeats an address or an endpoint either: a user
/// may have written a password into it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct S3Settings {
    pub(super) bucket: String,
    /// Empty, or ends with a `/`.
    pub(super) prefix: String,
    /// Those that begin with `AWS_`, and are not empty.
    variables: BTreeMap<String, String>,
}

impl S3Settings {
    /// `location` is what follows `s3://`.
    pub(crate) fn from_environment(location: &str) -> Result<S3Settings> {
        let texts = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        S3Settings::read(location, texts)
    }

    fn read(
        location: &str,
        environment: impl Iterator<Item = (String, String)>,
    ) -> Result<S3Settings> {
        let location = location.strip_suffix('/').unwrap_or(location);
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        let is_key = Path::parse(location).is_ok_and(|path| path.as_ref() == location);
        if bucket.is_empty() || !is_word(bucket) || location.contains(['?', '#']) || !is_key {
            return Err(invalid("write s3://BUCKET/PREFIX, without credentials or parameters"));
        }
        // A value from a file often ends with a line break.
        let variables = environment.map(|(name, value)| (name, value.trim().to_string()));
        let variables = variables.filter(|(name, it)| name.starts_with("AWS_") && !it.is_empty());
        Ok(S3Settings {
            bucket: bucket.to_string(),
            prefix: if prefix.is_empty() { String::new() } else { format!("{prefix}/") },
            variables: variables.collect(),
        })
    }

    /// Contacts no server.
    pub(super) fn client(&self) -> Result<AmazonS3> {
        let builder = self.builder()?;
        let is_tls = |key| builder.get_config_value(&key).is_some_and(|it| it.starts_with("https"));
        let uses_tls =
            is_tls(AmazonS3ConfigKey::S3Endpoint) || is_tls(AmazonS3ConfigKey::StsEndpoint);
        let config = connections::config(self.variable(&["AWS_CA_BUNDLE"]), uses_tls)?;
        let client = builder.with_http_connector(PoolConnector(config)).build();
        client.map_err(|error| invalid(&error.to_string()))
    }

    fn builder(&self) -> Result<AmazonS3Builder> {
        let is_set = |name: &&str| self.variables.contains_key(*name);
        let has_source = CREDENTIAL_SOURCES.iter().any(|names| names.iter().all(is_set));
        let begun = CREDENTIAL_SOURCES.iter().find(|names| is_set(&names[0]));
        if !has_source && (begun.is_some() || self.is_true("AWS_EC2_METADATA_DISABLED")) {
            let names = begun.unwrap_or(&CREDENTIAL_SOURCES[0]);
            return Err(invalid(&format!("set {}", names.join(" and "))));
        }
        let mut builder = AmazonS3Builder::new();
        for (name, value) in &self.variables {
            if let Ok(key) = name.to_ascii_lowercase().parse() {
                builder = builder.with_config(key, value);
            }
        }
        if let Some(endpoint) = self.variable(&["AWS_EC2_METADATA_SERVICE_ENDPOINT"]) {
            builder = builder.with_metadata_endpoint(endpoint.trim_end_matches('/'));
        }
        let region = self.variable(&["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or("us-east-1");
        if !is_word(region) {
            return Err(invalid("AWS_REGION is not the name of a region"));
        }
        // Other servers seldom have a host name for each bucket, and Amazon's certificate covers
        // none with a dot.
        let is_amazon = self.variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]).is_none();
        let is_virtual = self.is_true("AWS_VIRTUAL_HOSTED_STYLE_REQUEST")
            || is_amazon && !self.bucket.contains('.');
        let mut endpoint = self.endpoint("s3", region)?;
        if is_virtual && !endpoint.contains(&format!("://{}.", self.bucket)) {
            endpoint = endpoint.replacen("://", &format!("://{}.", self.bucket), 1);
        }
        let backoff = BackoffConfig { max_backoff: PAUSE_MAX, ..BackoffConfig::default() };
        let retry =
            RetryConfig { backoff, max_retries: RETRIES_MAX, retry_timeout: RETRY_TIME_MAX };
        Ok(builder
            .with_bucket_name(&self.bucket)
            .with_region(region)
            .with_config(AmazonS3ConfigKey::S3Endpoint, endpoint)
            .with_config(AmazonS3ConfigKey::StsEndpoint, self.endpoint("sts", region)?)
            .with_virtual_hosted_style_request(is_virtual)
            .with_allow_http(true)
            // Object Lock needs a checksum, and Google Cloud Storage has no bulk delete.
            .with_checksum_algorithm(Checksum::SHA256)
            .with_disable_bulk_delete(true)
            .with_retry(retry))
    }

    /// The URL of a service, without any password.
    fn endpoint(&self, service: &str, region: &str) -> Result<String> {
        let own = format!("AWS_ENDPOINT_URL_{}", service.to_ascii_uppercase());
        let Some(given) = self.variable(&[&own, "AWS_ENDPOINT_URL"]) else {
            let country = if region.starts_with("cn-") { ".cn" } else { "" };
            return Ok(format!("https://{service}.{region}.amazonaws.com{country}"));
        };
        let url = given.parse::<Uri>().unwrap_or_default();
        let server = url.authority().and_then(|it| it.as_str().rsplit('@').next());
        let (Some(scheme @ ("http" | "https")), Some(server)) = (url.scheme_str(), server) else {
            return Err(invalid("AWS_ENDPOINT_URL must be http://HOST:PORT or https://HOST"));
        };
        Ok(format!("{scheme}://{server}{}", url.path().trim_end_matches('/')))
    }

    /// The first one that is set.
    fn variable(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.variables.get(*name)).map(String::as_str)
    }

    fn is_true(&self, name: &str) -> bool {
        self.variable(&[name]).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }
}

pub(super) fn is_word(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

pub(super) fn invalid(advice: &str) -> Error {
    Error::rejected(Code::InvalidArgument, format!("cannot open a storage in S3: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: &str = "AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=hidden";

    /// The endpoint, with the bucket if that is not in its host's name. No server is contacted.
    fn url(location: &str, variables: &str) -> Result<String> {
        let pairs = variables.split(' ').filter_map(|it| it.split_once('='));
        let settings = S3Settings::read(location, pairs.map(|(a, b)| (a.into(), b.into())))?;
        let builder = settings.builder()?;
        let value = |key| builder.get_config_value(&key).unwrap();
        let mut url = value(AmazonS3ConfigKey::S3Endpoint);
        if value(AmazonS3ConfigKey::VirtualHostedStyleRequest) == "false" {
            url = format!("{url}/{}", settings.bucket);
        }
        Ok(format!("{url}/{}x", settings.prefix))
    }

    #[test]
    fn the_environment_says_where_a_bucket_is() {
        let hosted = "AWS_ENDPOINT_URL=https://h/ AWS_VIRTUAL_HOSTED_STYLE_REQUEST=true";
        for (location, variables, expected) in [
            ("b", "AWS_REGION=", "https://b.s3.us-east-1.amazonaws.com/x"),
            ("b/p/", "AWS_DEFAULT_REGION=r", "https://b.s3.r.amazonaws.com/p/x"),
            ("b.c/p", "AWS_DEFAULT_REGION=r AWS_REGION=s", "https://s3.s.amazonaws.com/b.c/p/x"),
            ("b/", "AWS_REGION=cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn/x"),
            ("b/p q", "AWS_ENDPOINT_URL=http://me:hidden@h:9\n", "http://h:9/b/p q/x"),
            ("b", "AWS_ENDPOINT_URL=http://h AWS_ENDPOINT_URL_S3=https://i", "https://i/b/x"),
            ("b", hosted, "https://b.h/x"),
        ] {
            assert_eq!(url(location, &format!("{KEYS} {variables}")).unwrap(), expected);
        }
    }

    #[test]
    fn a_wrong_address_or_environment_is_refused_without_repeating_it() {
        let locations = ["", "/p", "id:hidden@b/p", "b/p?secret=hidden", "b//p", "b/../c", "b/p//"];
        let mut results = Vec::from(locations.map(|location| url(location, KEYS)));
        for variable in ["AWS_ENDPOINT_URL=hidden:9000", "AWS_REGION=hidden/"] {
            results.push(url("b", &format!("{KEYS} {variable}")));
        }
        results.push(url("b", "AWS_SECRET_ACCESS_KEY=hidden AWS_EC2_METADATA_DISABLED=True"));
        results.push(url("b", "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://127.0.0.1/hidden"));
        for result in results {
            let error = result.unwrap_err();
            assert_eq!(error.code, Code::InvalidArgument);
            assert!(!error.message.contains("hidden"), "{error}");
        }
    }
}
