//! `cargo xtask interop tls`: runs the tests of the crate `tls` that need Java, `keytool` and Apache Kafka's jars.

use anyhow::Result;

use crate::support::install::kafka_class_path;
use crate::support::shell::cargo;

pub fn run() -> Result<()> {
    let variable = format!("env.KAFKA_CLASSPATH={:?}", kafka_class_path()?);
    cargo(&["test", "--config", &variable, "--package", "tls", "--test", "java"])
}
