//! `cargo xtask interop acl`: records what Apache Kafka answers to every API with and without permissions, in
//! `crates/barnabas/tests/integration/authorization/kafka.txt`, and then compares Barnabas with that file.

use anyhow::{Result, ensure};

use crate::support::install::kafka_class_path;
use crate::support::test_program::{Target, TestProgram};

pub fn run() -> Result<()> {
    let mut test =
        TestProgram::build("barnabas", Target::Test("integration"))?.command("authorization::table")?;
    test.env("RECORD_FROM_KAFKA", kafka_class_path()?);
    ensure!(test.status()?.success(), "Barnabas does not authorize as Apache Kafka does");
    Ok(())
}
