//! Tests with a store in memory and a clock that the test sets. `compat/connectors` has those against servers.

mod files;
mod losses;
mod model;
mod once;
mod real_types;

use connect_api::testing::{properties, run};
use connect_api::{Record, SinkConnector};

use crate::{AivenS3Sink, FolderSink, S3Sink};

/// Validation does not reach the store.
fn problem<C: SinkConnector>(base: &[(&str, &str)], more: &str) -> Option<String> {
    let more: Vec<_> = more.split(' ').filter_map(|pair| pair.split_once('=')).collect();
    match C::config_def().parse(&properties(&[base, &more].concat())) {
        Ok(config) => run(C::validate(&config)).pop().and_then(|error| error.name),
        Err(error) => error.name,
    }
}

const KEYS: [(&str, &str); 2] = [("aws.access.key.id", "id"), ("aws.secret.access.key", "secret")];

#[test]
fn validation_names_the_key_that_is_wrong() {
    let base = [
        ("store.url", "http://127.0.0.1:1"),
        ("s3.bucket.name", "b"),
        ("flush.size", "1"),
        ("format.class", "JsonFormat"),
    ];
    let timed = "partitioner.class=TimeBasedPartitioner partition.duration.ms=1";
    for (more, key) in [
        ("", None),
        ("storage.class=io.confluent.connect.s3.storage.S3Storage s3.proxy.url= s3.send.digest=true", None),
        ("s3.proxy.url=http://ann:a%40b@127.0.0.1:3128 s3.proxy.password=c", None),
        ("s3.proxy.url=socks5://127.0.0.1", Some("s3.proxy.url")),
        ("s3.proxy.url=http://ann:12/secret@127.0.0.1", Some("s3.proxy.url")),
        ("s3.proxy.user=ann", Some("s3.proxy.url")),
        ("s3.bucket.name=a/b", Some("s3.bucket.name")),
        ("s3.region=a.example/", Some("s3.region")),
        ("store.url=ftp://a", Some("store.url")),
        ("store.url=file:///a s3.ssea.name=AES256", Some("s3.ssea.name")),
        ("s3.ssl.truststore.location=/a", Some("store.url")),
        ("s3.sse.kms.key.id=k", Some("s3.sse.kms.key.id")),
        ("s3.sse.customer.key=AAAA s3.ssea.name=AES256", Some("s3.sse.customer.key")),
        ("s3.credentials.provider.sts.role.arn=r", Some("s3.credentials.provider.sts.role.arn")),
        ("aws.secret.access.key=", Some("aws.access.key.id")),
        ("format.class=com.example.JsonFormat", Some("format.class")),
        ("behavior.on.null.values=write", Some("behavior.on.null.values")),
        ("timezone=Mars/Base", Some("timezone")),
        ("topics.dir=../up markers.dir=m", Some("topics.dir")),
        ("markers.dir=../up", Some("markers.dir")),
        (timed, Some("path.format")),
        (&format!("{timed} path.format=hour=HH"), Some("path.format")),
        (&format!("{timed} path.format=MMM locale=de"), Some("locale")),
        (&format!("{timed} path.format=MM locale=de"), None),
    ] {
        assert_eq!(problem::<S3Sink>(&[&base[..], &KEYS].concat(), more).as_deref(), key, "{more}");
    }
    assert_eq!(problem::<FolderSink>(&base, "").as_deref(), Some("store.url"));
}

#[test]
fn validation_knows_aivens_old_and_new_keys() {
    let base = [("aws_s3_endpoint", "http://127.0.0.1:1"), ("aws_s3_bucket", "b")];
    for (more, key) in [
        ("file.name.template=k{{key}}", None),
        ("file.name.template={{topic}}-{{start_offset}}", Some("file.name.template")),
        ("format.output.envelope=false output_fields=key,value", Some("format.output.envelope")),
    ] {
        assert_eq!(problem::<AivenS3Sink>(&[base, KEYS].concat(), more).as_deref(), key, "{more}");
    }
}

fn record(value: impl Into<connect_api::Data>, timestamp: i64) -> Record {
    Record { timestamp: Some(timestamp), ..Record::new("t".into(), value) }
}
