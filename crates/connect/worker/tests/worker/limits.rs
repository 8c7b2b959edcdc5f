//! Configs that grow in each direction are validated, or refused with their limit.

use client::Properties;

use crate::harness::*;

fn numbered(count: usize, entry: impl Fn(usize) -> (String, String)) -> Properties {
    (0..count).map(entry).collect()
}

fn one(key: &str, value: String) -> Properties {
    Properties::from([(key.to_owned(), value)])
}

/// Each large size here took minutes or hours while the work was quadratic.
#[tokio::test]
async fn a_growing_config_is_validated_until_it_reaches_a_limit() {
    type Shape = fn(usize) -> Properties;
    let shapes: [(Shape, usize, usize, &str); 6] = [
        (
            |count| numbered(count, |at| (format!("errors.unknown.key.{at}"), "x".into())),
            4990,
            5001,
            "5000 keys",
        ),
        (|size| one(&format!("transforms{}", ".".repeat(size)), "x".into()), 990, 1 << 20, "1000 bytes"),
        (|size| one("predicates", "p".repeat(size)), 32 << 10, 1 << 20, "32 KiB in predicates"),
        (
            |count| one("url", (0..count).map(|at| format!("pwd=secret-{at};")).collect()),
            9000,
            50_000,
            "10000 secrets",
        ),
        (|count| one("url", "pwd=".repeat(count)), 100_000, 1 << 20, "4 MiB"),
        (
            |size| {
                let mut config = one("login", "a".repeat(size) + "b");
                config.insert("large".to_owned(), "a".repeat(2 * size));
                config
            },
            100_000,
            2 << 20,
            "4 MiB",
        ),
    ];
    let worker = TestWorker::start("limits", "");
    for (shape, allowed, refused, limit) in shapes {
        let validate = async |size| {
            let mut config = properties("name=a\nconnector.class=Numbers\ntopic=t");
            config.extend(shape(size));
            worker.validate(&config).await
        };
        for size in [allowed / 100, allowed] {
            assert_eq!(validate(size).await.err(), None, "{limit}");
        }
        let refusal = validate(refused).await.unwrap_err().to_string();
        assert!(refusal.contains(limit), "{refusal}");
    }
}
