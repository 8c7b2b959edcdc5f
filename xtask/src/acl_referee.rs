//! `cargo xtask acl-referee`: records what Apache Kafka answers to every API with and without permissions, in
//! `crates/barnabas/tests/authorization/kafka.txt`, and then compares Barnabas with that file.

use anyhow::Result;

use crate::install::kafka_class_path;
use crate::shell::cargo;

pub fn run() -> Result<()> {
    let variable = format!("env.KAFKA_CLASSPATH={:?}", kafka_class_path()?);
    let test = ["test", "--config", &variable, "--package", "barnabas", "--test", "authorization"];
    cargo(&[&test[..], &["--", "--ignored"]].concat())?;
    cargo(&test)
}
