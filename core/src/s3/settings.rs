//! Where a bucket is and who may use it, from its address and the environment.

use rusty_s3::{Bucket, Credentials, UrlStyle};

use crate::types::error::{Code, Error, Result};

/// Not `Debug`, because it holds secrets. No error repeats an address or an endpoint either: a user
/// may have written a password into it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct S3Settings {
    bucket: String,
    /// Empty, or ends with a `/`.
    pub(super) prefix: String,
    region: String,
    endpoint: Option<String>,
    pub(super) authorities_file: Option<String>,
    key_id: String,
    secret: String,
    token: String,
}

impl S3Settings {
    /// `location` is what follows `s3://`.
    pub(crate) fn from_environment(location: &str) -> Result<S3Settings> {
        S3Settings::read(location, |name| std::env::var(name).ok())
    }

    fn read(location: &str, environment: impl Fn(&str) -> Option<String>) -> Result<S3Settings> {
        let location = location.strip_suffix('/').unwrap_or(location);
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        // A URL would resolve the dots, and so name other objects than a listing does.
        let is_invalid = |part| matches!(part, "" | "." | "..");
        if !is_word(bucket) || location.contains(['?', '#']) || location.split('/').any(is_invalid)
        {
            return Err(invalid("write s3://BUCKET/PREFIX, without credentials or parameters"));
        }
        // A value from a file often ends with a line break.
        let variable = |name: &str| {
            environment(name).map(|it| it.trim().to_string()).filter(|it| !it.is_empty())
        };
        let required = |name| variable(name).ok_or_else(|| invalid(&format!("set {name}")));
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        Ok(S3Settings {
            bucket: bucket.to_string(),
            prefix: if prefix.is_empty() { String::new() } else { format!("{prefix}/") },
            region: region.unwrap_or("us-east-1".into()),
            endpoint: variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL")),
            authorities_file: variable("AWS_CA_BUNDLE"),
            key_id: required("AWS_ACCESS_KEY_ID")?,
            secret: required("AWS_SECRET_ACCESS_KEY")?,
            token: variable("AWS_SESSION_TOKEN").unwrap_or_default(),
        })
    }

    pub(super) fn bucket(&self) -> Result<Bucket> {
        let S3Settings { bucket, region, endpoint, .. } = self;
        if !is_word(region) {
            return Err(invalid("AWS_REGION is not the name of a region"));
        }
        // Other servers seldom have a host name for each bucket, and Amazon's certificate covers
        // none with a dot.
        let is_in_path = endpoint.is_some() || bucket.contains('.');
        let style = if is_in_path { UrlStyle::Path } else { UrlStyle::VirtualHost };
        let country = if region.starts_with("cn-") { ".cn" } else { "" };
        let amazon = format!("https://s3.{region}.amazonaws.com{country}");
        let url = endpoint.as_ref().unwrap_or(&amazon).parse().ok();
        url.and_then(|url| Bucket::new(url, style, bucket.clone(), region.clone()).ok())
            .ok_or_else(|| invalid("AWS_ENDPOINT_URL must be http://HOST:PORT or https://HOST"))
    }

    /// An empty token counts as none.
    pub(super) fn credentials(&self) -> Credentials {
        Credentials::new_with_token(&self.key_id, &self.secret, &self.token)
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

    /// The URL of the object `x`.
    fn url(location: &str, variables: &str) -> Result<String> {
        let settings = S3Settings::read(location, |name| {
            let mut pairs = variables.split(' ').filter_map(|it| it.split_once('='));
            pairs.find(|it| it.0 == name).map(|it| it.1.to_string())
        })?;
        Ok(settings.bucket()?.object_url(&format!("{}x", settings.prefix)).to_string())
    }

    #[test]
    fn the_environment_says_where_a_bucket_is() {
        for (location, variables, expected) in [
            ("b", "AWS_REGION=", "https://b.s3.us-east-1.amazonaws.com/x"),
            ("b/p/", "AWS_DEFAULT_REGION=r", "https://b.s3.r.amazonaws.com/p/x"),
            ("b.c/p", "AWS_DEFAULT_REGION=r AWS_REGION=s", "https://s3.s.amazonaws.com/b.c/p/x"),
            ("b/", "AWS_REGION=cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn/x"),
            ("b/p q", "AWS_ENDPOINT_URL=http://me:hidden@h:9\n", "http://h:9/b/p%20q/x"),
            ("b", "AWS_ENDPOINT_URL=http://h AWS_ENDPOINT_URL_S3=https://i", "https://i/b/x"),
        ] {
            assert_eq!(url(location, &format!("{KEYS} {variables}")).unwrap(), expected);
        }
    }

    #[test]
    fn a_wrong_address_or_environment_is_refused_without_repeating_it() {
        let locations = ["", "/p", "id:hidden@b/p", "b/p?secret=hidden", "b//p", "b/../c"];
        let mut results = Vec::from(locations.map(|location| url(location, KEYS)));
        for variable in ["AWS_ENDPOINT_URL=hidden:9000", "AWS_REGION=hidden/"] {
            results.push(url("b", &format!("{KEYS} {variable}")));
        }
        results.push(url("b", "AWS_SECRET_ACCESS_KEY=hidden"));
        for result in results {
            let error = result.unwrap_err();
            assert_eq!(error.code, Code::InvalidArgument);
            assert!(!error.message.contains("hidden"), "{error}");
        }
    }
}
