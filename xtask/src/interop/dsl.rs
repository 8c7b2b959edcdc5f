//! `cargo xtask interop dsl`: records what Kafka Streams does with the programs of `compat/streams-dsl`, in
//! `crates/streams/dsl/testdata/kafka.txt`, and then compares the DSL with that file. The records of both stay in
//! `target/interop-dsl`.

use anyhow::{Result, ensure};

use crate::support::install::java;
use crate::support::shell::{self, root};
use crate::support::test_program::{Target, TestProgram};

pub fn run() -> Result<()> {
    let folder = root().join("target/interop-dsl").display().to_string();
    let (programs, answers) = ("compat/streams-dsl/programs.txt", "crates/streams/dsl/testdata/kafka.txt");
    let class_path = java("streams-dsl", &[])?;
    shell::run("java", &["-Xmx400m", "-cp", &class_path, "DslInterop", programs, answers, &folder])?;
    let mut test = TestProgram::build("barnabas-streams-dsl", Target::Test("dsl"))?.command("interop::")?;
    test.env("DSL_INTEROP_FOLDER", folder);
    ensure!(test.status()?.success(), "the DSL does not behave as Kafka Streams does");
    Ok(())
}
