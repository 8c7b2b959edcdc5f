//! `cargo xtask acl-referee`: records what Apache Kafka answers to every API with and without permissions, in
//! `crates/barnabas/tests/authorization/kafka.txt`, and then compares Barnabas with that file.

use anyhow::Result;

use crate::install::kafka_class_path;
use crate::shell::cargo;

pub fn run() -> Result<()> {
    let variable = format!("env.RECORD_FROM_KAFKA={:?}", kafka_class_path()?);
    cargo(&["test", "--config", &variable, "--package", "barnabas", "--test", "authorization", "table"])
}
