//! What every store must do. The tests with real servers include this file too.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;

use super::{Content, Error, Location, Properties, Store};

pub const TIMEOUT: Duration = Duration::from_secs(120);

/// From `key=value` pairs between white space.
pub fn properties(text: &str) -> Properties {
    let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

pub fn open(text: &str) -> Store {
    Store::open(&Location::from_properties(&properties(text), "").unwrap().unwrap()).unwrap()
}

pub async fn listed(store: &Store, prefix: &str) -> Vec<(String, u64)> {
    let mut listing = store.list(prefix, TIMEOUT);
    let mut objects = Vec::new();
    while let Some(object) = listing.next().await.unwrap() {
        assert!(object.modified > SystemTime::now() - Duration::from_secs(3600));
        objects.push((object.key, object.size));
    }
    objects.sort();
    objects
}

/// Content of bytes and a file's range whose pieces do not end where parts do.
pub fn mixed_content(file_bytes: usize) -> (Content, Vec<u8>) {
    let pattern: Vec<u8> = (0..251).collect();
    let data = pattern.repeat(file_bytes / 251 + 1);
    let mut file = tempfile::tempfile().unwrap();
    std::io::Write::write_all(&mut file, &data).unwrap();
    let mut content = Content::from(b"head".to_vec());
    content.push_bytes(Bytes::new());
    content.push_file(Arc::new(file), 7..file_bytes as u64);
    content.push_bytes("tail".into());
    (content, [b"head", &data[7..file_bytes], b"tail"].concat())
}

/// The store must be empty under its prefix, and is so afterwards.
pub async fn check_contract(store: &Store) {
    let prefix = store.location().key_prefix();
    let key = |name: &str| format!("{prefix}{name}");
    store.check(TIMEOUT).await.unwrap();
    let large = key("t-a_b/0/large +%é.log");
    let (content, expected) = mixed_content(600_000);
    let size = expected.len() as u64;
    store.put(&large, content, TIMEOUT).await.unwrap();
    assert!(store.get(&large, None, TIMEOUT).await.unwrap() == expected);
    assert_eq!(store.get(&large, Some(2..9), TIMEOUT).await.unwrap(), expected[2..9]);
    assert!(matches!(store.get(&large, Some(size - 1..size + 1), TIMEOUT).await, Err(Error::Failed(_))));
    assert_eq!(store.get(&key("t-a_b/0/none"), None, TIMEOUT).await, Err(Error::NotFound));

    store.put(&key("empty"), Vec::new(), TIMEOUT).await.unwrap();
    assert_eq!(store.get(&key("empty"), None, TIMEOUT).await.unwrap(), "");
    store.put(&key("t-c/small"), b"old".to_vec(), TIMEOUT).await.unwrap();
    store.put(&key("t-c/small"), b"newer".to_vec(), TIMEOUT).await.unwrap();
    store.copy(&key("t-c/small"), &key("u/copy"), TIMEOUT).await.unwrap();
    assert_eq!(store.get(&key("u/copy"), None, TIMEOUT).await.unwrap(), "newer");
    assert_eq!(listed(store, &key("t-")).await, [(large.clone(), size), (key("t-c/small"), 5)]);
    assert_eq!(listed(store, &key("u/")).await, [(key("u/copy"), 5)]);
    assert_eq!(listed(store, &key("none/")).await, []);

    let all = [large, key("none/none"), key("empty"), key("t-c/small"), key("u/copy")];
    store.delete(&all, TIMEOUT).await.unwrap();
    assert_eq!(listed(store, prefix).await, []);
}
