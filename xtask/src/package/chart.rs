//! The Helm chart.

use std::process::Command;

use anyhow::Result;

use super::{Build, VERSION, files};
use crate::support::install::{self, quietly};

pub fn make(build: &Build) -> Result<()> {
    let (helm, chart) = (install::helm()?, files::source("helm/barnabas"));
    quietly(Command::new(&helm).args(["lint", "--strict", "--set=image.repository=barnabas"]).arg(&chart))?;
    let package = ["package", "--version", VERSION, "--app-version", VERSION, "--destination"];
    quietly(Command::new(&helm).args(package).args([&build.output, &chart]))?;
    Ok(())
}
