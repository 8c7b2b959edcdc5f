//! Tests with a real server. `cargo xtask interop object-stores` starts each server, and names it in the environment.

#[path = "../src/tests/contract.rs"]
mod contract;

use contract::{TIMEOUT, check_contract, listed, mixed_content, open};
use object_stores::{Content, Error, Location, Properties, Store};

fn settings() -> String {
    std::env::var("BARNABAS_TEST_STORE").expect("run `cargo xtask interop object-stores`")
}

#[tokio::test]
async fn it_keeps_the_contract() {
    check_contract(&open(&settings())).await;
}

#[tokio::test]
async fn it_takes_parts() {
    let store = open(&settings());
    let key = format!("{}parts/large", store.location().key_prefix());
    let (content, expected) = mixed_content(43 << 20);
    store.check(TIMEOUT).await.unwrap();
    store.put(&key, content, TIMEOUT).await.unwrap();
    assert!(store.get(&key, None, TIMEOUT).await.unwrap() == expected);
    store.delete(&[key], TIMEOUT).await.unwrap();
}

/// For an emulator that takes no uploads. It starts with the object `given/object`.
#[tokio::test]
async fn it_reads_lists_and_deletes() {
    const KEY: &str = "given/object";
    let store = open(&settings());
    assert_eq!(store.get(KEY, Some(1..4), TIMEOUT).await.unwrap(), "ont");
    assert_eq!(listed(&store, "given/").await, [(KEY.to_owned(), 7)]);
    store.delete(&[KEY.to_owned(), "none".to_owned()], TIMEOUT).await.unwrap();
    assert_eq!(store.get(KEY, None, TIMEOUT).await, Err(Error::NotFound));
}

#[tokio::test]
async fn it_honours_conditions() {
    open(&settings()).check_conditional_writes(TIMEOUT).await.unwrap();
}

/// Each line of the variable has a wrong setting, a space, and a part of the expected error.
#[tokio::test]
async fn a_wrong_setting_is_named() {
    for line in std::env::var("BARNABAS_TEST_STORE_MISTAKES").unwrap().lines() {
        let (mistake, expected) = line.split_once(' ').unwrap();
        let outcome = open(&format!("{} {mistake}", settings())).check(TIMEOUT).await;
        println!("{mistake}: {outcome:?}");
        assert!(matches!(outcome, Err(Error::Refused(text)) if text.contains(expected)));
    }
}
