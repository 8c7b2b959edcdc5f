//! `cargo xtask interop storage`: checks that Apache Kafka can read Barnabas' log files. The example `kafka_dump` of
//! crate `storage` does the work, so that this tool does not link the codecs.

use anyhow::Result;
use clap::Args;

use crate::support::install;
use crate::support::shell::{self, cargo, root};

#[derive(Args)]
pub struct Storage {
    /// Class path of Apache Kafka's tools [default: they are installed]
    #[arg(long)]
    class_path: Option<String>,
}

impl Storage {
    pub fn run(self) -> Result<()> {
        let class_path = self.class_path.map_or_else(install::kafka_class_path, Ok)?;
        cargo(&shell::build_as_tests("kafka_dump"))?;
        shell::run(&root().join("target/debug/examples/kafka_dump").to_string_lossy(), &[&class_path])
    }
}
