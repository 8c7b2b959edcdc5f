//! A directory as a store.

use std::fs::File;
use std::process::Command;

use tempfile::TempDir;

use super::*;

fn directory() -> (TempDir, Store) {
    let root = tempfile::tempdir().unwrap();
    let store = open(&format!("url=file://{}", root.path().display()));
    (root, store)
}

#[tokio::test]
async fn it_keeps_the_contract_and_leaves_nothing_behind() {
    let (root, store) = directory();
    check_contract(&store).await;
    store.check_conditional_writes(TIMEOUT).await.unwrap();
    assert_eq!(root.path().read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn large_objects_are_whole_whatever_their_alignment() {
    let (_root, store) = directory();
    for size in [(2 << 20) - 1, 2 << 20, (2 << 20) + 1, (4 << 20) + 4096] {
        let bytes: Vec<u8> = (0..size).map(|at| (at % 251) as u8).collect();
        store.put("a", bytes.clone(), TIMEOUT).await.unwrap();
        assert!(store.get("a", None, TIMEOUT).await.unwrap() == bytes, "{size}");
    }
}

#[tokio::test]
async fn a_missing_root_is_not_an_empty_store() {
    let (root, store) = directory();
    root.close().unwrap();
    for outcome in [
        store.check(TIMEOUT).await,
        store.get("a", None, TIMEOUT).await.map(drop),
        store.delete(&["a".to_owned()], TIMEOUT).await,
        store.list("", TIMEOUT).next().await.map(drop),
    ] {
        assert!(matches!(outcome, Err(Error::Refused(text)) if text.contains("mount its volume")));
    }
}

#[tokio::test]
async fn no_key_leads_out_of_the_root() {
    let (root, _) = directory();
    let inner = root.path().join("inner");
    std::fs::create_dir(&inner).unwrap();
    let store = open(&format!("url=file://{}", inner.display()));
    let absolute = root.path().join("a").display().to_string();
    for key in ["../a", &absolute, "a//b", "a/", "", "a/./b", "a\n"] {
        assert!(matches!(store.put(key, Vec::new(), TIMEOUT).await, Err(Error::Refused(_))), "{key}");
    }
}

#[tokio::test]
async fn a_failed_put_leaves_no_file() {
    let (root, store) = directory();
    let mut content = Content::from(vec![1; 300_000]);
    content.push_reader(1, |_, _| Err(std::io::Error::other("broken disk")));
    assert!(
        matches!(store.put("a/b", content, TIMEOUT).await, Err(Error::Failed(text)) if text.contains("broken disk"))
    );
    assert_eq!(root.path().read_dir().unwrap().count(), 0);
}

/// Opening a pipe without a writer blocks, as a hung mount does. The test's runtime must still shut down.
#[tokio::test]
async fn a_hung_file_does_not_defeat_the_deadline() {
    let (root, store) = directory();
    assert!(Command::new("mkfifo").arg(root.path().join("hung")).status().unwrap().success());
    assert!(matches!(store.get("hung", None, Duration::from_millis(50)).await, Err(Error::Timeout(_))));
    store.check(TIMEOUT).await.unwrap();
}

#[tokio::test]
async fn one_of_many_conditional_writers_wins() {
    let (_root, store) = directory();
    let contents = |round| (0..8).map(move |writer| Bytes::from(format!("{round} {writer}")));
    let outcomes = futures_util::future::join_all(
        contents(0).map(|bytes| store.put_if_absent("a/owner", bytes, TIMEOUT)),
    );
    assert_eq!(outcomes.await.iter().filter(|outcome| **outcome != Err(Error::Conflict)).count(), 1);
    let (_, version) = store.get_with_version("a/owner", TIMEOUT).await.unwrap();
    let writes = contents(1).map(|bytes| store.put_if_unchanged("a/owner", bytes, &version, TIMEOUT));
    let mut outcomes = futures_util::future::join_all(writes).await;
    outcomes.retain(|outcome| *outcome != Err(Error::Conflict));
    assert_eq!(outcomes, [Ok(store.get_with_version("a/owner", TIMEOUT).await.unwrap().1)]);
}

#[tokio::test]
async fn a_check_removes_only_old_partial_files() {
    let (root, store) = directory();
    for (name, hours) in [(".barnabas-partial-old", 25), (".barnabas-partial-new", 1), ("object", 25)] {
        let modified = SystemTime::now() - Duration::from_secs(hours * 3600);
        File::create(root.path().join(name)).unwrap().set_modified(modified).unwrap();
    }
    store.check(TIMEOUT).await.unwrap();
    assert!(!root.path().join(".barnabas-partial-old").exists());
    assert_eq!(root.path().read_dir().unwrap().count(), 2);
}

#[tokio::test]
async fn a_deleted_file_that_the_file_system_keeps_is_no_object() {
    let (root, store) = directory();
    for name in [".nfs0000000000b869e300000001", ".fuse_hidden0000001a00000002"] {
        File::create(root.path().join(name)).unwrap();
    }
    assert!(store.list("", TIMEOUT).next().await.unwrap().is_none());
}
