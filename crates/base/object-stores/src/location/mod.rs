//! Where a store is, and how to log in. Reading a location does no I/O.

mod aiven;
mod keys;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use url::Url;

use crate::Result;
pub use keys::SUB_KEYS;
use keys::Values;

pub type Properties = BTreeMap<String, String>;

/// The start of the keys for the store of tiered storage.
pub const TIERING_PREFIX: &str = "barnabas.remote.";

/// Displays as its URL.
#[derive(Clone)]
pub struct Location {
    pub(crate) service: Service,
    key_prefix: String,
    /// The user's name for each of [`SUB_KEYS`], for messages.
    names: BTreeMap<&'static str, String>,
    warnings: Vec<String>,
}

#[derive(Clone)]
pub(crate) enum Service {
    Directory(PathBuf),
    Bucket(Box<Bucket>),
}

#[derive(Clone)]
pub(crate) struct Bucket {
    pub name: String,
    pub provider: Provider,
    pub endpoint: Option<Url>,
    pub ca_file: Option<String>,
    pub proxy: Option<http_client::Proxy>,
}

#[derive(Clone)]
pub(crate) enum Provider {
    S3(S3),
    Google { credentials_file: Option<String>, credentials_json: Option<String> },
    Azure { account: String, key: Option<String>, sas_token: Option<String> },
}

#[derive(Clone)]
pub(crate) struct S3 {
    pub region: Option<String>,
    pub is_path_style: bool,
    pub source: crate::aws::Source,
    pub checksum: Option<object_store::aws::Checksum>,
    pub sse_algorithm: Option<String>,
    pub sse_kms_key_id: Option<String>,
    /// The vendor's header that takes the place of `If-None-Match: *`.
    pub forbid_overwrite_header: Option<&'static str>,
}

impl Location {
    /// Reads `<prefix>url` and the other [`SUB_KEYS`], where `prefix` is like `barnabas.backup.`. `None` without a URL.
    /// A command that takes a URL inserts it into the properties first.
    pub fn from_properties(properties: &Properties, prefix: &str) -> Result<Option<Location>> {
        Values::under(properties, prefix).into_location()
    }

    /// The store of a node's tiered storage: from `barnabas.remote.*`, or from the keys of Aiven's plugin for Kafka.
    pub fn of_tiering(properties: &Properties) -> Result<Option<Location>> {
        aiven::tiering_location(properties)
    }

    /// What all keys start with: empty, or like `path/`. Aiven's `key.prefix` need not end with a slash.
    pub fn key_prefix(&self) -> &str {
        &self.key_prefix
    }

    /// A sentence for each setting that has no effect.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The one among the warnings that says that the environment names another server.
    pub fn endpoint_warning(&self) -> Option<String> {
        let Service::Bucket(bucket) = &self.service else { return None };
        let Provider::S3(_) = bucket.provider else { return None };
        crate::aws::endpoint_warning(self.name("endpoint"), bucket.endpoint.as_ref().map_or("", Url::as_str))
    }

    /// Whether a key means the same object in both, so that [`Store::copy`](crate::Store::copy) can copy between them.
    pub fn is_same_bucket(&self, other: &Location) -> bool {
        match (&self.service, &other.service) {
            (Service::Directory(one), Service::Directory(other)) => one == other,
            (Service::Bucket(one), Service::Bucket(other)) => {
                let is_same_provider = match (&one.provider, &other.provider) {
                    (Provider::Azure { account: one, .. }, Provider::Azure { account: other, .. }) => {
                        one == other
                    }
                    (one, other) => one.scheme() == other.scheme(),
                };
                is_same_provider && one.name == other.name && one.endpoint == other.endpoint
            }
            _ => false,
        }
    }

    /// The key by which the user sets one of [`SUB_KEYS`].
    pub(crate) fn name(&self, sub_key: &str) -> &str {
        &self.names[sub_key]
    }
}

impl Provider {
    fn scheme(&self) -> &'static str {
        match self {
            Provider::S3(_) => "s3",
            Provider::Google { .. } => "gs",
            Provider::Azure { .. } => "az",
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.service {
            Service::Directory(root) => write!(formatter, "file://{}", root.display())?,
            Service::Bucket(bucket) => write!(formatter, "{}://{}", bucket.provider.scheme(), bucket.name)?,
        }
        match self.key_prefix.trim_end_matches('/') {
            "" => Ok(()),
            path => write!(formatter, "/{path}"),
        }
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Location({self})")
    }
}
