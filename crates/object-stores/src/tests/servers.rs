//! Tests with a real server. `cargo xtask interop object-stores` starts each server, and names it in the environment.

use super::*;

fn settings() -> String {
    std::env::var("BARNABAS_TEST_STORE").expect("run `cargo xtask interop object-stores`")
}

#[tokio::test]
#[ignore = "needs a server"]
async fn it_keeps_the_contract() {
    check_contract(&open(&settings()), 1000).await;
}

#[tokio::test]
#[ignore = "needs a server"]
async fn it_keeps_the_contract_with_an_upload_in_parts() {
    check_contract(&open(&settings()), 43 << 20).await;
}

#[tokio::test]
#[ignore = "needs a server"]
async fn it_honours_conditions() {
    open(&settings()).check_conditional_writes(TIMEOUT).await.unwrap();
}

/// Each line of the variable has a wrong setting, a space, and a part of the expected error.
#[tokio::test]
#[ignore = "needs a server"]
async fn a_wrong_setting_is_named() {
    for line in std::env::var("BARNABAS_TEST_STORE_MISTAKES").unwrap().lines() {
        let (mistake, expected) = line.split_once(' ').unwrap();
        let outcome = open(&format!("{} {mistake}", settings())).check(TIMEOUT).await;
        println!("{mistake}: {outcome:?}");
        assert!(matches!(outcome, Err(Error::Refused(text)) if text.contains(expected)));
    }
}
