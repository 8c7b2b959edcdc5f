//! Kafka's way to set up tiered storage, with the keys of Aiven's plugin. Our objects have that plugin's layout.

use super::keys::{Values, non_empty};
use super::{Location, Properties, TIERING_PREFIX};
use crate::Result;
use crate::aws::Source;
use crate::error::refuse;

const SWITCH: &str = "remote.log.storage.system.enable";
const STORAGE_CLASS: &str = "remote.log.storage.manager.class.name";
const METADATA_CLASS: &str = "remote.log.metadata.manager.class.name";
const AIVEN: &str = "io.aiven.kafka.tieredstorage.RemoteStorageManager";
const TOPIC_BASED: &str =
    "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager";

struct Backend {
    /// Below `io.aiven.kafka.tieredstorage.storage.`.
    class: &'static str,
    scheme: &'static str,
    /// The key that names the bucket or the directory.
    place: &'static str,
    /// The plugin's keys, each with ours.
    keys: &'static [(&'static str, &'static str)],
}

const BACKENDS: [Backend; 4] = [
    Backend { class: "filesystem.FileSystemStorage", scheme: "file", place: "storage.root", keys: &[] },
    Backend {
        class: "s3.S3Storage",
        scheme: "s3",
        place: "storage.s3.bucket.name",
        keys: &[
            ("storage.s3.region", "region"),
            ("storage.s3.endpoint.url", "endpoint"),
            ("storage.s3.path.style.access.enabled", "path.style.access"),
            ("storage.aws.access.key.id", "access.key.id"),
            ("storage.aws.secret.access.key", "secret.access.key"),
        ],
    },
    Backend {
        class: "gcs.GcsStorage",
        scheme: "gs",
        place: "storage.gcs.bucket.name",
        keys: &[
            ("storage.gcs.endpoint.url", "endpoint"),
            ("storage.gcs.credentials.path", "gcs.credentials.file"),
            ("storage.gcs.credentials.json", "gcs.credentials.json"),
        ],
    },
    Backend {
        class: "azure.AzureBlobStorage",
        scheme: "az",
        place: "storage.azure.container.name",
        keys: &[
            ("storage.azure.endpoint.url", "endpoint"),
            ("storage.azure.account.name", "azure.account.name"),
            ("storage.azure.account.key", "azure.account.key"),
            ("storage.azure.sas.token", "azure.sas.token"),
        ],
    },
];

pub fn tiering_location(properties: &Properties) -> Result<Option<Location>> {
    let values = Values::under(properties, TIERING_PREFIX);
    let has_url = values.values.contains_key("url");
    match non_empty(properties, SWITCH).map(|value| value.eq_ignore_ascii_case("true")) {
        Some(false) if has_url => {
            refuse!("{TIERING_PREFIX}url turns tiered storage on, but {SWITCH} is false. Remove one of them.")
        }
        None | Some(false) if !has_url => return Ok(None),
        _ => {}
    }
    check_classes(properties, has_url)?;
    let mut plugin = Plugin::read(properties);
    plugin.refuse_unreadable()?;
    let mut location = if has_url {
        if plugin.keys.contains_key("storage.backend.class") {
            refuse!(
                "{TIERING_PREFIX}url and {}storage.backend.class both name a store. Remove one of them.",
                plugin.prefix
            );
        }
        values.into_location()?
    } else {
        Some(plugin.location(values)?)
    };
    if let Some(location) = &mut location {
        location.warnings.extend(plugin.keys.keys().map(|key| plugin.warning(key)));
    }
    Ok(location)
}

fn check_classes(properties: &Properties, has_url: bool) -> Result<()> {
    match non_empty(properties, STORAGE_CLASS) {
        Some(AIVEN) => {}
        None if has_url => {}
        None => refuse!(
            "{SWITCH} is true, but no store is set. Set {TIERING_PREFIX}url, for example to s3://bucket/path."
        ),
        Some(class) => refuse!(
            "{STORAGE_CLASS} is {class}. Barnabas loads no Java classes, and reads only the objects of {AIVEN}. \
             If no data is tiered yet, remove the key and set {TIERING_PREFIX}url."
        ),
    }
    match non_empty(properties, METADATA_CLASS) {
        None | Some(TOPIC_BASED) => Ok(()),
        Some(class) => refuse!(
            "{METADATA_CLASS} is {class}. Barnabas loads no Java classes, and keeps the list of remote segments only in \
             the topic __remote_log_metadata. If no data is tiered yet, remove the key."
        ),
    }
}

/// The plugin's keys that nothing has taken yet, without their prefix.
struct Plugin<'a> {
    prefix: &'a str,
    keys: Properties,
}

impl Plugin<'_> {
    fn read(properties: &Properties) -> Plugin<'_> {
        let prefix = non_empty(properties, "remote.log.storage.manager.impl.prefix").unwrap_or("rsm.config.");
        let mut keys = Properties::new();
        for name in properties.keys() {
            if let Some((key, value)) = name.strip_prefix(prefix).zip(non_empty(properties, name)) {
                keys.insert(key.to_owned(), value.to_owned());
            }
        }
        Plugin { prefix, keys }
    }

    fn refuse_unreadable(&mut self) -> Result<()> {
        let prefix = self.prefix;
        if self.keys.remove("encryption.enabled").is_some_and(|value| !value.eq_ignore_ascii_case("false")) {
            refuse!(
                "{prefix}encryption.enabled is set, but Barnabas cannot read or write the plugin's encrypted segments. \
                 Turn it off in Kafka, and migrate when those segments have expired. The bucket's own encryption works."
            );
        }
        if let Some(format) = self.keys.remove("segment.format")
            && !format.eq_ignore_ascii_case("kafka")
        {
            refuse!(
                "{prefix}segment.format is {format}, but Barnabas reads and writes only the format kafka."
            );
        }
        if self.keys.get("compression.enabled").is_some_and(|value| value.eq_ignore_ascii_case("false")) {
            self.keys.remove("compression.enabled");
        }
        Ok(())
    }

    /// Our own keys add what the plugin's keys do not set, such as a CA file.
    fn location(&mut self, mut values: Values) -> Result<Location> {
        let prefix = self.prefix;
        let class = self.keys.remove("storage.backend.class").unwrap_or_default();
        let class = class.strip_prefix("io.aiven.kafka.tieredstorage.storage.");
        let Some(backend) = BACKENDS.iter().find(|backend| Some(backend.class) == class) else {
            refuse!(
                "{prefix}storage.backend.class must be io.aiven.kafka.tieredstorage.storage. followed by one of {}",
                BACKENDS.map(|backend| backend.class).join(", ")
            );
        };
        let Some(place) = self.keys.remove(backend.place) else {
            refuse!("{prefix}{} must be set", backend.place)
        };
        values.names.insert("url", format!("{prefix}{}", backend.place));
        for (theirs, ours) in backend.keys {
            if !values.values.contains_key(ours) {
                values.names.insert(ours, format!("{prefix}{theirs}"));
                values.values.extend(self.keys.remove(*theirs).map(|value| (*ours, value)));
            }
        }
        let key_prefix = self.keys.remove("key.prefix").unwrap_or_default();
        match backend.scheme {
            "file" => return values.into_directory(&place, &key_prefix),
            "s3" if !values.values.contains_key("access.key.id") => {
                const KEY: &str = "storage.aws.credentials.provider.class";
                if let Some(class) = self.keys.remove(KEY) {
                    values.default_source = Source::of_class(&format!("{prefix}{KEY}"), &class)?;
                }
            }
            "az" => self.read_connection_string(&mut values),
            // Without other credentials, the default ones are used anyway.
            "gs" if self.keys.get("storage.gcs.credentials.default").is_some_and(|value| value == "true") => {
                self.keys.remove("storage.gcs.credentials.default");
            }
            _ => {}
        }
        values.into_bucket(backend.scheme, &place, &key_prefix)
    }

    fn read_connection_string(&mut self, values: &mut Values) {
        const KEY: &str = "storage.azure.connection.string";
        let Some(text) = self.keys.remove(KEY) else { return };
        let field =
            |name: &str| text.split(';').find_map(|pair| pair.trim().strip_prefix(name)?.strip_prefix('='));
        let endpoint = field("BlobEndpoint").map(str::to_owned).or_else(|| {
            let scheme = field("DefaultEndpointsProtocol").unwrap_or("https");
            Some(format!("{scheme}://{}.blob.{}", field("AccountName")?, field("EndpointSuffix")?))
        });
        // With a shared access signature, only the endpoint names the account.
        let account =
            field("AccountName").or_else(|| field("BlobEndpoint")?.split_once("://")?.1.split('.').next());
        for (ours, value) in [
            ("endpoint", endpoint.as_deref()),
            ("azure.account.name", account),
            ("azure.account.key", field("AccountKey")),
            ("azure.sas.token", field("SharedAccessSignature")),
        ] {
            if !values.values.contains_key(ours) {
                values.names.insert(ours, format!("{}{KEY}", self.prefix));
                values.values.extend(value.map(|value| (ours, value.to_owned())));
            }
        }
    }

    fn warning(&self, key: &str) -> String {
        let reason = match key {
            _ if key.starts_with("compression.") => {
                "compressed segments are read, but new ones are written as they are"
            }
            "chunk.size" => "new segments are not transformed, and old ones name their own chunk size",
            _ if key.starts_with("fetch.") => "the broker has its own cache of remote data",
            "upload.rate.limit.bytes.per.second" => {
                "set remote.log.manager.copy.max.bytes.per.second instead"
            }
            "storage.aws.certificate.check.enabled" => {
                "certificates are always checked, see barnabas.remote.ca.file"
            }
            _ if key.starts_with("storage.proxy.") => "for an HTTP proxy, set barnabas.remote.proxy.url",
            _ => "Barnabas does not use this setting of the plugin",
        };
        format!("{}{key} has no effect: {reason}", self.prefix)
    }
}
