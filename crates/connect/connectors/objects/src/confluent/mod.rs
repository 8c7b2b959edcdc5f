//! Confluent's S3 sink, and a class for folders that has the same keys without those of S3.

pub(crate) mod keys;
mod layout;
mod plan;

use std::sync::Arc;
use std::time::Duration;

use connect_api::{Config, ConfigDef, Error, Key, Result};
use object_stores::aws::{Role, Source};

use crate::keys::{chosen, duration, sink_class, target};
use crate::s3::{Encryption, Settings, Tagging, parse_proxy, retries};
use crate::store::{Folder, Store};
use crate::task::{Dialect, Setup};

/// Writes topics as files to a bucket.
#[derive(Default)]
pub struct S3Sink;

/// Writes topics as files to a folder of the worker's machine.
#[derive(Default)]
pub struct FolderSink;

sink_class!(
    S3Sink,
    "io.confluent.connect.s3.S3SinkConnector",
    "io.confluent.connect.s3.S3SinkTask",
    keys::bucket().embed("", &keys::files())
);

sink_class!(
    FolderSink,
    "barnabas.connect.FolderSinkConnector",
    "barnabas.connect.FolderSinkConnector",
    ConfigDef::new()
        .key(Key::string("store.url").high().doc("The directory, such as `file:///var/lib/archive`."))
        .embed("", &keys::files())
);

impl Dialect for FolderSink {
    fn setup(config: &Config) -> Result<Setup> {
        setup(config, Arc::new(Folder::new("store.url", config.string("store.url"))?))
    }
}

impl Dialect for S3Sink {
    fn setup(config: &Config) -> Result<Setup> {
        if !config.string("store.url").starts_with("file:") {
            return setup(config, Arc::new(bucket(config)?.build(config)?));
        }
        let protections = ["s3.ssea.name", "s3.sse.kms.key.id", "s3.sse.customer.key", "s3.acl.canned"];
        match protections.into_iter().find(|key| !config.string(key).is_empty()) {
            Some(key) => {
                Err(Error::config(format_args!("{key} cannot protect the files in a directory. Remove it.")))
            }
            None => FolderSink::setup(config),
        }
    }
}

pub(crate) fn setup(config: &Config, store: Arc<dyn Store>) -> Result<Setup> {
    let layout = ["partitioner.class", "path.format", "format.class"];
    let (plan, root) = (plan::read(config)?, ("topics.dir", config.string("topics.dir")));
    let retry_delay_ms = config.integer("retry.backoff.ms");
    Ok(Setup { plan, target: target(config, store, root, &layout)?, retry_delay_ms })
}

fn bucket(config: &Config) -> Result<Settings<'_>> {
    let named = |key| (key, config.string(key));
    Ok(Settings {
        bucket: named("s3.bucket.name"),
        region: named("s3.region"),
        endpoint: named("store.url"),
        is_path_style: config.boolean("s3.path.style.access.enabled"),
        is_accelerated: config.boolean("s3.wan.mode"),
        source: source(config)?,
        encryption: Encryption {
            algorithm: config.string("s3.ssea.name"),
            kms_key: config.string("s3.sse.kms.key.id"),
            customer_key: config.string("s3.sse.customer.key"),
        },
        acl: config.string("s3.acl.canned"),
        tagging: config.boolean("s3.object.tagging").then(|| tagging(config)).transpose()?,
        proxy: parse_proxy(
            config.string("s3.proxy.url"),
            config.string("s3.proxy.user"),
            config.string("s3.proxy.password"),
        )?,
        part_bytes: config.integer("s3.part.size"),
        retries: retries(
            config.integer("s3.part.retries"),
            duration(config, "s3.retry.backoff.ms"),
            Duration::from_secs(20),
        ),
    })
}

fn source(config: &Config) -> Result<Source> {
    const CLASS: &str = "s3.credentials.provider.class";
    let keys = crate::s3::keys(config.string("aws.access.key.id"), config.string("aws.secret.access.key"))?;
    let role = |name: &str| config.string(&format!("s3.credentials.provider.sts.role.{name}"));
    let assumes = config.string(CLASS) == "io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider";
    match (assumes, role("arn")) {
        (false, "") => {
            keys.map_or_else(|| Source::of_class(CLASS, config.string(CLASS)).map_err(Error::config), Ok)
        }
        (true, arn) if !arn.is_empty() => {
            let base = keys.unwrap_or(Source::Chain);
            Ok(Source::Role(Box::new(Role::new(
                base,
                arn,
                Some(role("session.name")),
                Some(role("external.id")),
            ))))
        }
        _ => Err(Error::config(format_args!(
            "s3.credentials.provider.sts.role.arn and {CLASS}=io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider must be set together"
        ))),
    }
}

fn tagging(config: &Config) -> Result<Tagging> {
    const PAIRS: &str = "s3.object.tagging.key.value.pairs";
    let pair = |text: &String| text.split_once(':').map(|(name, value)| (name.to_owned(), value.to_owned()));
    let extra = config.list(PAIRS).iter().map(pair).collect::<Option<_>>();
    Ok(Tagging {
        extra: extra
            .ok_or_else(|| Error::config(format_args!("{PAIRS} must be items such as team:sales")))?,
        is_required: chosen(config, "s3.object.behavior.on.tagging.error") == "fail",
    })
}

/// A class without its package.
fn simple_name<'a>(config: &'a Config, key: &str) -> &'a str {
    let class = config.string(key);
    class.strip_prefix("io.confluent.connect.").and_then(|rest| rest.rsplit('.').next()).unwrap_or(class)
}
