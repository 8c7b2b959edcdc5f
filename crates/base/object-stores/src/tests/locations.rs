//! Settings, ours and those of Aiven's plugin.

use super::*;
use crate::location::{Provider, Service};

pub const AIVEN: &str = "remote.log.storage.system.enable=true \
    remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager \
    rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.";

/// The URL and the key prefix with the warnings, or the error.
fn check(outcome: crate::Result<Option<Location>>, expected: &str) {
    let text = match outcome {
        Ok(None) => "off".to_owned(),
        Ok(Some(it)) => format!("{it} [{}] {}.", it.key_prefix(), it.warnings().join("; ")),
        Err(error) => error.to_string(),
    };
    assert!(text.contains(expected) && !text.contains("hunter2"), "{text}");
}

#[test]
fn our_keys() {
    for (text, expected) in [
        ("region=x", "off"),
        ("url=s3://b", "s3://b [] ."),
        ("url=s3://b/", "s3://b [] ."),
        ("url=gs://b/one/two/", "gs://b/one/two [one/two/] ."),
        ("url=az://c/p azure.account.name=a", "az://c/p [p/] ."),
        ("url=file:///mnt/a/", "file:///mnt/a [] ."),
        ("url=gs://b secret.access.key=hunter2", "secret.access.key has no effect"),
        ("url=s3://b endpoint=http://h ca.file=f", "ca.file has no effect"),
        ("url=b", "url must be like s3://"),
        ("url=s3://", "url must have a name"),
        ("url=s3://id:hunter2@b", "must not have a login"),
        ("url=s3://b/a/../c", "empty, . or .."),
        ("url=s3://b//a", "must not start with a slash"),
        ("url=file://relative", "absolute path"),
        ("url=az://c", "azure.account.name must be set"),
        ("url=s3://b region=a/b", "region must have a name"),
        ("url=s3://b secret.access.key=hunter2", "must be set together"),
        ("url=s3://b endpoint=http://id:hunter2@h", "endpoint must be a URL"),
        ("url=s3://b proxy.url=http://id:1/hunter2@h", "proxy.url must be a URL"),
        ("url=s3://b conditional.writes=none", "must be standard, oss or cos"),
        ("url=s3://b sse.algorithm=hunter2", "sse.algorithm must be"),
        ("url=s3://b sse.kms.key.id=k", "needs sse.algorithm=aws:kms"),
        ("url=gs://b sse.algorithm=AES256", "sse.algorithm has no effect"),
        ("url=s3://b checksum=md5", "checksum must be"),
        ("url=gs://b gcs.credentials.file=f gcs.credentials.json=hunter2", "set only one of"),
    ] {
        check(Location::from_properties(&properties(text), ""), expected);
    }
}

#[test]
fn kafkas_keys() {
    let s3 = format!("{AIVEN}s3.S3Storage rsm.config.storage.s3.bucket.name=b");
    let url = "barnabas.remote.url=s3://b";
    for (text, expected) in [
        ("remote.log.storage.manager.class.name=Other".to_owned(), "off"),
        ("remote.log.storage.system.enable=true".to_owned(), "Set barnabas.remote.url"),
        (format!("{url} remote.log.storage.system.enable=false"), "Remove one of them"),
        (
            format!("{url} remote.log.storage.manager.class.name=a.LocalTieredStorage"),
            "is a.LocalTieredStorage",
        ),
        (format!("{url} remote.log.metadata.manager.class.name=Other"), "is Other"),
        (format!("{url} {s3}"), "both name a store"),
        (format!("{s3} rsm.config.key.prefix=a/b- rsm.config.storage.s3.region=x"), "s3://b/a/b- [a/b-] ."),
        (format!("{s3} rsm.config.compression.enabled=true"), "compression.enabled has no effect"),
        (format!("{s3} rsm.config.encryption.enabled=true"), "rsm.config.encryption.enabled is set"),
        (format!("{s3} rsm.config.segment.format=iceberg"), "segment.format is iceberg"),
        (
            format!("{s3} rsm.config.storage.aws.secret.access.key=hunter2"),
            "rsm.config.storage.aws.access.key.id and",
        ),
        (
            format!("{s3} rsm.config.storage.aws.credentials.provider.class=Own"),
            "must be a provider of the AWS SDK",
        ),
        (format!("{AIVEN}s3.S3Storage"), "rsm.config.storage.s3.bucket.name must be set"),
        (format!("{AIVEN}Other"), "backend.class must be"),
        (format!("{AIVEN}gcs.GcsStorage rsm.config.storage.gcs.bucket.name=b"), "gs://b [] ."),
        (format!("{AIVEN}filesystem.FileSystemStorage rsm.config.storage.root=/a"), "file:///a [] ."),
    ] {
        check(Location::of_tiering(&properties(&text)), expected);
    }
}

#[test]
fn an_azure_connection_string_gives_account_key_and_endpoint() {
    let text = format!(
        "{AIVEN}azure.AzureBlobStorage rsm.config.storage.azure.container.name=c \
         rsm.config.storage.azure.connection.string=AccountName=a;AccountKey=aw==;EndpointSuffix=example"
    );
    let location = Location::of_tiering(&properties(&text)).unwrap().unwrap();
    let Service::Bucket(bucket) = location.service else { panic!() };
    assert_eq!(bucket.endpoint.as_ref().unwrap().as_str(), "https://a.blob.example/");
    assert!(
        matches!(bucket.provider, Provider::Azure { account, key: Some(key), .. } if account == "a" && key == "aw==")
    );
}

#[test]
fn malformed_credentials_are_not_quoted() {
    for text in [
        "url=gs://b gcs.credentials.json=\"hunter2\"",
        "url=az://c azure.account.name=a azure.account.key=hunter2!",
    ] {
        let location = Location::from_properties(&properties(text), "").unwrap().unwrap();
        check(Store::open(&location).map(|_| None), "are malformed");
    }
}

#[test]
fn the_endpoint_chooses_the_kind_of_conditional_writes() {
    for (settings, expected) in [
        ("endpoint=oss-cn-hangzhou.aliyuncs.com", Some("x-oss-forbid-overwrite")),
        ("endpoint=cos.ap-guangzhou.myqcloud.com", Some("x-cos-forbid-overwrite")),
        ("endpoint=cos.ap-guangzhou.myqcloud.com conditional.writes=standard", None),
        ("endpoint=minio", None),
    ] {
        let location = Location::from_properties(&properties(&format!("url=s3://b {settings}")), "");
        let Service::Bucket(bucket) = location.unwrap().unwrap().service else { panic!() };
        assert!(matches!(bucket.provider, Provider::S3(s3) if s3.forbid_overwrite_header == expected));
    }
}
