//! The store's settings, and its thread on a directory.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use bytes::Bytes;
use configuration::ConfigurationValues;
use metadata::configs::{Scope, registry};
use object_stores::{SUB_KEYS, TIERING_PREFIX};
use platform::{FileSlice, FileSystem, OpenMode, OsFileSystem};
use protocol::RecordsPart;
use tiering::store::{StoreCall, StoreError, StoreReply, StoreRequest};

use super::*;

const AIVEN: &str = "remote.log.storage.system.enable=true \
    remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager \
    remote.log.storage.manager.impl.prefix=plugin. plugin.storage.root=/mnt plugin.key.prefix=one- \
    plugin.storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage";

fn given(data: &Path, overrides: &str) -> ConfigurationValues {
    let mut given = ConfigurationValues::standard(data);
    for text in overrides.split_whitespace() {
        given.add_override(text).unwrap();
    }
    given
}

fn start_on(root: &Path, data: &Path) -> Result<Option<RemoteStore>> {
    start(&given(data, &format!("barnabas.remote.url=file://{}", root.display())).check().unwrap())
}

fn submit(store: &RemoteStore, timeout_ms: i64, request: StoreRequest) -> mpsc::Receiver<StoreReply> {
    let (sender, receiver) = mpsc::channel();
    store.call(StoreCall { id: 7, timeout_ms, request }, move |reply| drop(sender.send(reply)));
    receiver
}

fn call(store: &RemoteStore, request: StoreRequest) -> Result<Bytes, StoreError> {
    let reply = submit(store, 120_000, request).recv().unwrap();
    assert_eq!(reply.id, 7);
    reply.result.map(|body| body.bytes)
}

fn get(key: &str, is_compressed: bool) -> StoreRequest {
    StoreRequest::Get { key: key.to_owned(), range: None, is_compressed }
}

#[test]
fn the_tables_have_each_key_of_a_store() {
    let rows = registry::all(Scope::Broker).filter_map(|row| row.name.strip_prefix(TIERING_PREFIX));
    let rows: Vec<&str> = rows.collect();
    assert!(SUB_KEYS.iter().all(|key| rows.contains(key)), "{rows:?}");
}

#[test]
fn a_store_turns_tiering_on_and_gives_the_key_prefix() {
    for (overrides, prefix) in [
        ("", None),
        ("barnabas.remote.url=", None),
        ("barnabas.remote.url=s3://bucket", Some("")),
        ("barnabas.remote.url=s3://bucket/a/b", Some("a/b/")),
        (AIVEN, Some("one-")),
    ] {
        let given = given(Path::new("/d"), overrides);
        let config = given.check().unwrap();
        assert_eq!(given.warnings(), [""; 0]);
        assert_eq!(config.bool("remote.log.storage.system.enable"), prefix.is_some());
        assert_eq!(location(&config).unwrap().as_ref().map(|location| location.key_prefix()), prefix);
    }
}

#[test]
fn each_setting_without_effect_has_one_warning() {
    for (overrides, part) in [
        ("barnabas.remote.region=x", "barnabas.remote.region has no effect: tiered storage is off"),
        ("rsm.config.chunk.size=1", "rsm.config.chunk.size has no effect: tiered storage is off"),
        (
            "barnabas.remote.url=file:///a barnabas.remote.region=x",
            "--override: barnabas.remote.region has no",
        ),
        (&format!("{AIVEN} plugin.compression.enabled=true"), "plugin.compression.enabled has no effect"),
    ] {
        let warnings = given(Path::new("/d"), overrides).warnings();
        assert!(matches!(&warnings[..], [warning] if warning.contains(part)), "{warnings:?}");
    }
}

#[test]
fn a_wrong_store_stops_only_the_first_start() {
    let data = tempfile::tempdir().unwrap();
    let root = data.path().join("root");
    // A loaded machine can be too slow for the wait.
    let error = (0..20).find_map(|_| start_on(&root, data.path()).err()).unwrap();
    assert!(error.to_string().contains("Create it, or mount its volume"), "{error}");

    let metadata = data.path().join("__cluster_metadata-0");
    fs::create_dir(&metadata).unwrap();
    fs::write(metadata.join("00000000000000000000.log"), "").unwrap();
    let store = start_on(&root, data.path()).unwrap().unwrap();
    assert!(matches!(call(&store, get("a", false)), Err(StoreError::Failed(_))));
    fs::create_dir(&root).unwrap();
    assert_eq!(call(&store, get("a", false)), Err(StoreError::NotFound));
}

#[test]
fn calls_write_read_and_delete() {
    let root = tempfile::tempdir().unwrap();
    let store = start_on(root.path(), root.path()).unwrap().unwrap();
    let segment = root.path().join("segment");
    fs::write(&segment, "..plain..").unwrap();
    let file = OsFileSystem.open(&segment, OpenMode::Read).unwrap();
    let owner = Arc::new(());
    let put = |size| {
        // The header of a zstd frame with one raw block of five bytes.
        let header = Bytes::from_static(&[0x28, 0xb5, 0x2f, 0xfd, 0x20, 5, 0x29, 0, 0]);
        let slice = FileSlice { file: file.clone(), position: 2, size };
        StoreRequest::Put {
            key: "a/b".to_owned(),
            parts: vec![RecordsPart::Bytes(header), RecordsPart::File(slice)],
            owner: Arc::downgrade(&owner),
        }
    };
    assert!(matches!(call(&store, put(8)), Err(StoreError::Failed(_))));
    assert_eq!(call(&store, put(5)), Ok(Bytes::new()));
    assert_eq!(call(&store, get("a/b", true)).unwrap(), "plain");
    assert!(matches!(call(&store, get("segment", true)), Err(StoreError::Failed(_))));
    let range = StoreRequest::Get { key: "a/b".to_owned(), range: Some(10..13), is_compressed: false };
    assert_eq!(call(&store, range).unwrap(), "lai");
    call(&store, StoreRequest::Delete { keys: vec!["a/b".to_owned(), "none".to_owned()] }).unwrap();
    assert_eq!(call(&store, get("a/b", false)), Err(StoreError::NotFound));
}

/// Opening a pipe without a writer blocks, as a hung mount does.
#[test]
fn a_hung_call_delays_neither_others_nor_the_stop() {
    let root = tempfile::tempdir().unwrap();
    let store = start_on(root.path(), root.path()).unwrap().unwrap();
    assert!(Command::new("mkfifo").arg(root.path().join("hung")).status().unwrap().success());
    let endless = submit(&store, i64::MAX, get("hung", false));
    assert_eq!(submit(&store, 20, get("hung", false)).recv().unwrap().result, Err(StoreError::Timeout));
    assert_eq!(call(&store, get("none", false)), Err(StoreError::NotFound));
    drop(store);
    assert!(endless.recv().is_err());
}

#[test]
fn an_upload_ends_with_its_owner() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", silent.local_addr().unwrap());
    let settings =
        [("url", "s3://b"), ("endpoint", &endpoint), ("access.key.id", "i"), ("secret.access.key", "s")];
    let properties = settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let location = object_stores::Location::from_properties(&properties, "").unwrap().unwrap();
    let store = RemoteStore::start(location).unwrap();
    let owner = Arc::new(());
    let put = StoreRequest::Put { key: "k".to_owned(), parts: Vec::new(), owner: Arc::downgrade(&owner) };
    let reply = submit(&store, i64::MAX, put);
    let _connection = silent.accept().unwrap();
    drop(owner);
    assert!(reply.recv().unwrap().result.unwrap_err().to_string().contains("no longer needed"));
}
