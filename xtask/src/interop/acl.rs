//! `cargo xtask interop acl`: records what Apache Kafka answers to every API with and without permissions, in
//! `crates/barnabas/tests/integration/authorization/kafka.txt`, and then compares Barnabas with that file.

use anyhow::Result;

use crate::support::install::kafka_class_path;
use crate::support::shell::cargo;

pub fn run() -> Result<()> {
    let variable = format!("env.RECORD_FROM_KAFKA={:?}", kafka_class_path()?);
    cargo(&[
        "test",
        "--config",
        &variable,
        "--package",
        "barnabas",
        "--test",
        "integration",
        "authorization::table",
    ])
}
