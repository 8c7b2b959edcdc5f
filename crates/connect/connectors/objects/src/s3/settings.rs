//! The settings of a bucket, and the [`S3`] that they make.

use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{Config, Error, Result};
use http_client::{Proxy, Retries};
use object_stores::aws::{Context, Headers, Http, Login, Source, domain, endpoint_warning, form, parse_url};
use url::{Host, Url};

use super::bucket::Bucket;
use super::client::{Client, md5};
use super::{KEY_SETTINGS, S3};
use crate::store::Finished;

/// The texts are (key, value), so that an error can name the key.
pub struct Settings<'a> {
    pub bucket: (&'a str, &'a str),
    pub region: (&'a str, &'a str),
    /// Empty for Amazon.
    pub endpoint: (&'a str, &'a str),
    pub is_path_style: bool,
    pub is_accelerated: bool,
    pub source: Source,
    pub encryption: Encryption<'a>,
    pub acl: &'a str,
    pub tagging: Option<Tagging>,
    pub part_bytes: i64,
    pub retries: Retries,
    pub proxy: Option<Proxy>,
}

/// Each text may be empty.
#[derive(Default)]
pub struct Encryption<'a> {
    pub algorithm: &'a str,
    pub kms_key: &'a str,
    /// In Base64.
    pub customer_key: &'a str,
}

impl Encryption<'_> {
    /// The headers for a new object, and those for each access to its content.
    fn headers(&self) -> Result<(Headers, Headers)> {
        if !self.kms_key.is_empty() && !self.algorithm.starts_with("aws:kms") {
            return Err(Error::config("s3.sse.kms.key.id needs s3.ssea.name=aws:kms"));
        }
        if self.customer_key.is_empty() {
            let headers = [
                ("x-amz-server-side-encryption", self.algorithm.to_owned()),
                ("x-amz-server-side-encryption-aws-kms-key-id", self.kms_key.to_owned()),
            ];
            return Ok((headers.into(), Headers::new()));
        }
        let key = BASE64_STANDARD.decode(self.customer_key).ok();
        let key = key.filter(|key| key.len() == 32 && self.algorithm == "AES256");
        let key = key.ok_or_else(|| {
            Error::config("s3.sse.customer.key must be 32 bytes in Base64, with s3.ssea.name=AES256")
        })?;
        let headers = vec![
            ("x-amz-server-side-encryption-customer-algorithm", "AES256".to_owned()),
            ("x-amz-server-side-encryption-customer-key", self.customer_key.to_owned()),
            ("x-amz-server-side-encryption-customer-key-md5", md5(&key)),
        ];
        Ok((headers.clone(), headers))
    }
}

pub struct Tagging {
    pub extra: Vec<(String, String)>,
    /// Otherwise a file whose tags are refused is written without them.
    pub is_required: bool,
}

impl Tagging {
    pub(super) fn header(&self, file: &Finished) -> String {
        let numbers = [file.first_offset.to_string(), file.last_offset.to_string(), file.records.to_string()];
        let own =
            ["startOffset", "endOffset", "recordCount"].into_iter().zip(numbers.iter().map(String::as_str));
        form(&own.chain(self.extra.iter().map(|(name, value)| (&**name, &**value))).collect::<Vec<_>>())
    }
}

impl Settings<'_> {
    /// `config` has the keys that all S3 classes share.
    pub fn build(self, config: &Config) -> Result<S3> {
        let bucket = self.bucket()?;
        let (mut new_headers, key_headers) = self.encryption.headers()?;
        new_headers.push(("x-amz-acl", self.acl.to_owned()));
        new_headers.retain(|(_, value)| !value.is_empty());
        let mut ssl = config.with_prefix("s3.");
        ssl.retain(|name, _| name.starts_with("ssl."));
        let is_https = bucket.url.scheme() == "https";
        if !is_https && !ssl.is_empty() {
            return Err(Error::config(format_args!(
                "{} must start with https:// for the s3.ssl.* keys",
                self.endpoint.0
            )));
        }
        // A proxy may have TLS for a server without it.
        let needs_tls = is_https || self.proxy.is_some();
        let context =
            Context { region: bucket.region.clone(), key_settings: KEY_SETTINGS.to_owned(), proxy: None };
        let mut http = Http::new(needs_tls.then_some(&ssl), "s3.ssl.*", self.proxy).map_err(Error::config)?;
        http.warnings.extend(endpoint_warning(self.endpoint.0, self.endpoint.1));
        let client = Client {
            login: Login::new(self.source, context),
            bucket,
            http,
            retries: self.retries,
            timeout: Duration::from_millis(config.integer("s3.request.timeout.ms").unsigned_abs()),
            is_interrupted: AtomicBool::new(false),
            health: OnceLock::new(),
        };
        let (tagging, part_bytes) = (self.tagging, self.part_bytes as usize);
        Ok(S3 {
            client,
            new_headers,
            key_headers,
            tagging,
            part_bytes,
            lacks_conditions: AtomicBool::new(false),
            needs_bare_etags: AtomicBool::new(false),
        })
    }

    fn bucket(&self) -> Result<Bucket> {
        // Both become part of a host's name.
        for ((key, text), others) in [(self.bucket, "-._"), (self.region, "-_")] {
            let is_plain = text.chars().all(|it| it.is_ascii_alphanumeric() || others.contains(it));
            if !is_plain || !text.starts_with(|first: char| first.is_ascii_alphanumeric()) {
                return Err(Error::config(format_args!(
                    "{key} must be a name of letters, digits and hyphens"
                )));
            }
        }
        let ((key, name), region, url) = (self.bucket, self.region.1, self.url()?);
        // An address has no subdomains, and no certificate covers a bucket with a dot.
        let needs_path = !matches!(url.host(), Some(Host::Domain(_))) || name.contains('.');
        let is_path = (self.is_path_style && !self.is_accelerated) || needs_path;
        Bucket::new(url, is_path, name, region)
            .ok_or_else(|| Error::config(format_args!("{key} cannot be part of a host's name")))
    }

    fn url(&self) -> Result<Url> {
        let ((key, endpoint), region) = (self.endpoint, self.region.1);
        let parse_url = |key, text: &str| parse_url(key, text).map_err(Error::config);
        match (endpoint, self.is_accelerated) {
            ("", true) => parse_url(key, "s3-accelerate.amazonaws.com"),
            ("", false) => parse_url(key, &format!("s3.{region}.{}", domain(region))),
            (_, true) => Err(Error::config("s3.wan.mode is for Amazon S3, so store.url must not be set")),
            (_, false) => parse_url(key, endpoint),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bucket_stands_in_the_host_or_in_the_path() {
        for (bucket, region, endpoint, is_path_style, is_accelerated, expected) in [
            ("b", "eu-west-1", "", true, false, "https://s3.eu-west-1.amazonaws.com/b/a%2Bb"),
            ("b", "cn-north-1", "", false, false, "https://b.s3.cn-north-1.amazonaws.com.cn/a%2Bb"),
            ("b", "eu-west-1", "", true, true, "https://b.s3-accelerate.amazonaws.com/a%2Bb"),
            ("b", "auto", "store.example:9000", false, false, "https://b.store.example:9000/a%2Bb"),
            ("b.c", "auto", "store.example", false, false, "https://store.example/b.c/a%2Bb"),
            ("b", "auto", "http://[::1]:9000", false, false, "http://[::1]:9000/b/a%2Bb"),
        ] {
            let settings = Settings {
                bucket: ("", bucket),
                region: ("", region),
                endpoint: ("", endpoint),
                is_path_style,
                is_accelerated,
                source: Source::Environment,
                encryption: Encryption::default(),
                acl: "",
                tagging: None,
                part_bytes: 0,
                retries: Retries::new(0, Duration::ZERO, Duration::ZERO),
                proxy: None,
            };
            assert_eq!(settings.bucket().unwrap().object_url("a+b", &[]).as_str(), expected);
        }
    }
}
