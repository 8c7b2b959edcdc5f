//! `cargo xtask dsl-referee`: records what Kafka Streams does with the programs of `compat/streams-dsl`, in
//! `crates/streams-dsl/testdata/kafka.txt`, and then compares the DSL with that file. The records of both stay in
//! `target/dsl-referee`.

use anyhow::Result;

use crate::install::java;
use crate::shell::{self, cargo, root};

pub fn run() -> Result<()> {
    let folder = root().join("target/dsl-referee").display().to_string();
    let (programs, answers) = ("compat/streams-dsl/programs.txt", "crates/streams-dsl/testdata/kafka.txt");
    let class_path = java("streams-dsl", &[])?;
    shell::run("java", &["-Xmx400m", "-cp", &class_path, "DslReferee", programs, answers, &folder])?;
    let variable = format!("env.DSL_REFEREE_FOLDER={folder:?}");
    cargo(&["test", "--config", &variable, "--package", "streams-dsl", "--test", "dsl", "referee::"])
}
