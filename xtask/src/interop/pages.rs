//! `cargo xtask interop pages`: checks the source of the console's pages, and drives the pages with Chromium.
//! The scenarios are Node programs in `crates/services/console/pages/tests`.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::support::install;
use crate::support::subject::{self, Kind};

#[derive(Args)]
pub struct Pages {
    /// Build the committed bundle again, instead of checking that it is what the source gives
    #[arg(long)]
    write: bool,
    /// Run the pages against three nodes of Apache Kafka
    #[arg(long)]
    kafka: bool,
    /// Save a picture of each page, light, dark and narrow, in target/console/screenshots
    #[arg(long)]
    screenshots: bool,
    /// Run only the scenarios whose names contain one of these words
    scenarios: Vec<String>,
}

impl Pages {
    pub fn run(self) -> Result<()> {
        let pages = install::console_pages()?;
        let program = |name: &str, arguments: &[&str]| {
            let mut command = Command::new(name);
            command.args(arguments).current_dir(&pages);
            command
        };
        finish(&mut program("npm", &["run", "--silent", "check"]))?;
        finish(&mut program("npm", &["run", "--silent", "lint"]))?;
        finish(program("node", &["scripts/build.js"]).args(self.write.then_some("--write")))?;
        subject::build(Kind::Barnabas)?;
        let mut tests = program("node", &["tests/run.js"]);
        tests.env("BARNABAS_BINARY", std::path::absolute(subject::binary()?)?);
        if self.kafka {
            tests.env("KAFKA_CLASS_PATH", install::kafka_class_path()?);
        }
        finish(tests.args(self.screenshots.then_some("--screenshots")).args(self.scenarios))
    }
}

pub(super) fn finish(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("{command:?} could not be started"))?;
    ensure!(status.success(), "{command:?}: {status}");
    Ok(())
}
