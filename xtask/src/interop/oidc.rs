//! `cargo xtask interop oidc`: tests the console's single sign-on in Chromium, and the brokers' OAUTHBEARER with three
//! clients, against a real Keycloak. The checks are Node programs in `crates/services/console/pages/tests/oidc`.

use std::process::Command;

use anyhow::Result;

use super::pages::finish;
use crate::support::install;
use crate::support::subject::{self, Kind};

pub fn run() -> Result<()> {
    install::debian("openssl")?;
    subject::build(Kind::Barnabas)?;
    finish(
        Command::new("node")
            .arg("tests/oidc/run.js")
            .current_dir(install::console_pages()?)
            .env("BARNABAS_BINARY", std::path::absolute(subject::binary()?)?)
            .env("KEYCLOAK_HOME", install::keycloak()?)
            .env("KAFKA_CLASS_PATH", install::kafka_class_path()?)
            .env("PYTHON", install::python()?),
    )
}
