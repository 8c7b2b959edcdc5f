//! The keys of a location. No message quotes a value, because a secret may stand in the wrong key.

use std::collections::BTreeMap;

use http_client::Proxy;
use object_store::aws::Checksum;
use percent_encoding::percent_decode_str;
use url::{Host, Url};

use super::{Bucket, Location, Properties, Provider, S3, Service};
use crate::aws::{Keys, Source};
use crate::error::refuse;
use crate::store::parse_key;
use crate::{Error, Result};

/// The keys under a prefix such as `barnabas.remote.`.
pub const SUB_KEYS: [&str; 17] = [
    "url",
    "endpoint",
    "ca.file",
    "proxy.url",
    "region",
    "path.style.access",
    "checksum",
    "conditional.writes",
    "sse.algorithm",
    "sse.kms.key.id",
    "access.key.id",
    "secret.access.key",
    "gcs.credentials.file",
    "gcs.credentials.json",
    "azure.account.name",
    "azure.account.key",
    "azure.sas.token",
];

/// The values that are set, by sub-key. What nothing takes has no effect.
pub struct Values {
    pub values: BTreeMap<&'static str, String>,
    pub names: BTreeMap<&'static str, String>,
    /// For S3 without an access key.
    pub default_source: Source,
}

impl Values {
    pub fn under(properties: &Properties, prefix: &str) -> Values {
        let names = BTreeMap::from(SUB_KEYS.map(|key| (key, format!("{prefix}{key}"))));
        let mut values = BTreeMap::new();
        for (key, name) in &names {
            if let Some(value) = non_empty(properties, name) {
                values.insert(*key, value.to_owned());
            }
        }
        Values { values, names, default_source: Source::Chain }
    }

    pub fn into_location(mut self) -> Result<Option<Location>> {
        let Some(url) = self.take("url") else { return Ok(None) };
        let name = self.names["url"].clone();
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        match scheme {
            "file" => self.into_directory(rest, "").map(Some),
            "s3" | "gs" | "az" if rest.contains(['@', '?', '#']) => {
                refuse!("{name} must not have a login or a query. Credentials have keys of their own.")
            }
            "s3" | "gs" | "az" => {
                let (bucket, path) = rest.trim_end_matches('/').split_once('/').unwrap_or((rest, ""));
                let key_prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
                self.into_bucket(scheme, bucket.trim_end_matches('/'), &key_prefix).map(Some)
            }
            _ => refuse!(
                "{name} must be like s3://bucket/path, gs://bucket/path, az://container/path or file:///directory"
            ),
        }
    }

    pub fn into_directory(self, root: &str, key_prefix: &str) -> Result<Location> {
        if !root.starts_with('/') || root.trim_end_matches('/').is_empty() {
            refuse!(
                "{} must name a directory by its absolute path, as in file:///mnt/kafka",
                self.names["url"]
            );
        }
        self.finish(Service::Directory(root.trim_end_matches('/').into()), key_prefix)
    }

    pub fn into_bucket(mut self, scheme: &str, name: &str, key_prefix: &str) -> Result<Location> {
        self.require_plain("url", name, "-._")?;
        let endpoint = self.endpoint()?;
        let provider = match scheme {
            "s3" => Provider::S3(self.s3(name, endpoint.as_ref())?),
            "gs" => {
                let (credentials_file, credentials_json) =
                    self.either("gcs.credentials.file", "gcs.credentials.json")?;
                Provider::Google { credentials_file, credentials_json }
            }
            _ => self.azure()?,
        };
        let has_tls = endpoint.as_ref().is_none_or(|url| url.scheme() == "https");
        let ca_file = if has_tls { self.take("ca.file") } else { None };
        let bucket = Bucket { name: name.to_owned(), provider, endpoint, ca_file, proxy: self.proxy()? };
        self.finish(Service::Bucket(Box::new(bucket)), key_prefix)
    }

    fn finish(self, service: Service, key_prefix: &str) -> Result<Location> {
        if parse_key(&format!("{key_prefix}key")).is_err() {
            refuse!(
                "the path of the objects in {} must not start with a slash, or have a part that is empty, . or ..",
                self.names["url"]
            );
        }
        let unused = |key| format!("{} has no effect: it does not apply to this store", self.names[key]);
        let warnings = self.values.keys().map(unused).collect();
        let mut location =
            Location { service, key_prefix: key_prefix.to_owned(), names: self.names, warnings };
        location.warnings.extend(location.endpoint_warning());
        Ok(location)
    }

    fn s3(&mut self, bucket: &str, endpoint: Option<&Url>) -> Result<S3> {
        let region = self.take("region");
        if let Some(region) = &region {
            self.require_plain("region", region, "-_")?;
        }
        // An address has no subdomains, and no certificate covers a bucket with a dot.
        let needs_path =
            bucket.contains('.') || endpoint.is_some_and(|url| !matches!(url.host(), Some(Host::Domain(_))));
        let is_path_style = match self.take("path.style.access").map(|value| value.to_lowercase()).as_deref()
        {
            None => endpoint.is_some(),
            Some("true") => true,
            Some("false") => false,
            Some(_) => refuse!("{} must be true or false", self.names["path.style.access"]),
        };
        let checksum = match self.take("checksum").as_deref() {
            // TLS protects the body already.
            None if endpoint.is_none_or(|url| url.scheme() == "https") => None,
            None | Some("crc64nvme") => Some(Checksum::CRC64NVME),
            Some("sha256") => Some(Checksum::SHA256),
            Some("none") => None,
            Some(_) => refuse!("{} must be crc64nvme, sha256 or none", self.names["checksum"]),
        };
        let source = match (self.take("access.key.id"), self.take("secret.access.key")) {
            (Some(id), Some(secret)) => Source::Keys(Keys::new(&id, &secret, None)),
            (None, None) => self.default_source.clone(),
            _ => refuse!(
                "{} and {} must be set together",
                self.names["access.key.id"],
                self.names["secret.access.key"]
            ),
        };
        let (sse_algorithm, sse_kms_key_id) = self.encryption()?;
        Ok(S3 {
            region,
            is_path_style: is_path_style || needs_path,
            source,
            checksum,
            sse_algorithm,
            sse_kms_key_id,
            forbid_overwrite_header: self.forbid_overwrite_header(endpoint)?,
        })
    }

    fn encryption(&mut self) -> Result<(Option<String>, Option<String>)> {
        let algorithm = self.take("sse.algorithm");
        let key_id = self.take("sse.kms.key.id");
        let algorithm_name = &self.names["sse.algorithm"];
        let key_name = &self.names["sse.kms.key.id"];
        if key_id.as_ref().is_some_and(|id| !id.bytes().all(|byte| byte.is_ascii_graphic())) {
            refuse!("{key_name} must be the id, ARN or alias of a key");
        }
        match (algorithm.as_deref(), &key_id) {
            (Some("aws:kms" | "aws:kms:dsse"), _) | (None | Some("AES256"), None) => Ok((algorithm, key_id)),
            (None | Some("AES256"), Some(_)) => refuse!("{key_name} needs {algorithm_name}=aws:kms"),
            (Some(_), _) => refuse!("{algorithm_name} must be AES256, aws:kms or aws:kms:dsse"),
        }
    }

    fn forbid_overwrite_header(&mut self, endpoint: Option<&Url>) -> Result<Option<&'static str>> {
        let default = match endpoint.and_then(Url::domain) {
            Some(host) if host.ends_with(".aliyuncs.com") => "oss",
            Some(host) if host.ends_with(".myqcloud.com") => "cos",
            _ => "standard",
        };
        match self.take("conditional.writes").as_deref().unwrap_or(default) {
            "standard" => Ok(None),
            "oss" => Ok(Some("x-oss-forbid-overwrite")),
            "cos" => Ok(Some("x-cos-forbid-overwrite")),
            _ => refuse!("{} must be standard, oss or cos", self.names["conditional.writes"]),
        }
    }

    fn azure(&mut self) -> Result<Provider> {
        let Some(account) = self.take("azure.account.name") else {
            refuse!(
                "{} must be set to the storage account of the container",
                self.names["azure.account.name"]
            );
        };
        self.require_plain("azure.account.name", &account, "-")?;
        let (key, sas_token) = self.either("azure.account.key", "azure.sas.token")?;
        Ok(Provider::Azure { account, key, sas_token })
    }

    fn endpoint(&mut self) -> Result<Option<Url>> {
        let Some(text) = self.take("endpoint") else { return Ok(None) };
        let text = if text.contains("://") { text } else { format!("https://{text}") };
        match Url::parse(&text) {
            Ok(url) if matches!(url.scheme(), "http" | "https") && !text.contains(['@', '?', '#']) => {
                Ok(Some(url))
            }
            _ => refuse!(
                "{} must be a URL such as http://localhost:9000, without a login or a query",
                self.names["endpoint"]
            ),
        }
    }

    fn proxy(&mut self) -> Result<Option<Proxy>> {
        let Some(text) = self.take("proxy.url") else { return Ok(None) };
        let parse = || {
            let url = Url::parse(&text).ok()?;
            // After a / or a # in the password, the parser takes the start of the login for the server.
            if url.scheme() != "http"
                || url.path() != "/"
                || url.query().is_some()
                || url.fragment().is_some()
            {
                return None;
            }
            let user = percent_decode_str(url.username()).decode_utf8_lossy();
            let password = percent_decode_str(url.password().unwrap_or_default()).decode_utf8_lossy();
            Proxy::new(url.host_str()?, url.port_or_known_default()?, &user, &password)
        };
        let invalid =
            || Error::Refused(format!("{} must be a URL such as http://proxy:3128", self.names["proxy.url"]));
        parse().map(Some).ok_or_else(invalid)
    }

    fn either(&mut self, one: &str, other: &str) -> Result<(Option<String>, Option<String>)> {
        match (self.take(one), self.take(other)) {
            (Some(_), Some(_)) => refuse!("set only one of {} and {}", self.names[one], self.names[other]),
            values => Ok(values),
        }
    }

    /// For what becomes part of a host's name.
    fn require_plain(&self, key: &str, text: &str, others: &str) -> Result<()> {
        let is_plain = text.chars().all(|it| it.is_ascii_alphanumeric() || others.contains(it));
        if !is_plain || !text.starts_with(|first: char| first.is_ascii_alphanumeric()) {
            refuse!("{} must have a name of letters, digits and hyphens", self.names[key]);
        }
        Ok(())
    }

    fn take(&mut self, key: &str) -> Option<String> {
        self.values.remove(key)
    }
}

pub fn non_empty<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    properties.get(key).map(|value| value.trim()).filter(|value| !value.is_empty())
}
