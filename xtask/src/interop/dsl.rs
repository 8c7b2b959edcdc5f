//! `cargo xtask interop dsl`: records what Kafka Streams does with the programs of `compat/streams-dsl`, in
//! `crates/streams-dsl/testdata/kafka.txt`, and then compares the DSL with that file. The records of both stay in
//! `target/interop-dsl`.

use anyhow::Result;

use crate::support::install::java;
use crate::support::shell::{self, cargo, root};

pub fn run() -> Result<()> {
    let folder = root().join("target/interop-dsl").display().to_string();
    let (programs, answers) = ("compat/streams-dsl/programs.txt", "crates/streams-dsl/testdata/kafka.txt");
    let class_path = java("streams-dsl", &[])?;
    shell::run("java", &["-Xmx400m", "-cp", &class_path, "DslInterop", programs, answers, &folder])?;
    let variable = format!("env.DSL_INTEROP_FOLDER={folder:?}");
    cargo(&["test", "--config", &variable, "--package", "streams-dsl", "--test", "dsl", "interop::"])
}
