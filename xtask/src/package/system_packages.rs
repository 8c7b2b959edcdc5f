//! The `.deb` and the `.rpm`. Both install the files of the tarball under `/usr`, and run the same scripts.

use std::env::consts::ARCH;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use super::{ARCHITECTURE, Build, VERSION, files};
use crate::support::install::quietly;

pub fn make_deb(build: &Build) -> Result<()> {
    let root = system_root(build, "deb")?;
    // Debian's zsh looks for completions in a folder of its own.
    fs::rename(root.join("usr/share/zsh/site-functions"), root.join("usr/share/zsh/vendor-completions"))?;
    let usage = quietly(Command::new("du").args(["-sk", "--apparent-size"]).arg(&root))?;
    let kibibytes = usage.split_whitespace().next().unwrap_or_default();
    let depends = deb_dependencies(build)?;
    let control = root.join("DEBIAN");
    files::copy(files::source("deb"), &control)?;
    for name in files::names(&control)? {
        let text = fill_template(&format!("deb/{name}"))?;
        fs::write(control.join(name), text.replace("@KIBIBYTES@", kibibytes).replace("@DEPENDS@", &depends))?;
    }
    let options = ["--root-owner-group", "-Zgzip", &format!("-z{}", build.gzip_level), "--build"];
    quietly(Command::new("dpkg-deb").args(options).args([&root, &build.output]))?;
    Ok(())
}

/// Each package needs `useradd`. A binary that is not static also needs a C library as new as this machine's.
fn deb_dependencies(build: &Build) -> Result<String> {
    if files::libraries(&build.binary)?.is_empty() {
        return Ok("passwd".to_owned());
    }
    let glibc = quietly(Command::new("getconf").arg("GNU_LIBC_VERSION"))?;
    Ok(format!("passwd, libgcc-s1, libc6 (>= {})", glibc.trim_start_matches("glibc").trim()))
}

pub fn make_rpm(build: &Build) -> Result<()> {
    let specification = build.work.join("barnabas.spec");
    fs::write(&specification, fill_template("rpm/barnabas.spec")?)?;
    let mut command = Command::new("rpmbuild");
    for definition in [
        format!("system_root {}", system_root(build, "rpm")?.display()),
        format!("_topdir {}/rpmbuild", build.work.display()),
        format!("_dbpath {}/rpmdb", build.work.display()),
        format!("_rpmdir {}", build.output.display()),
        format!("_rpmfilename barnabas-{VERSION}-1.{ARCH}.rpm"),
        format!("_binary_payload w{}.gzdio", build.gzip_level),
        "_buildhost localhost".to_owned(),
    ] {
        command.args(["--define", &definition]);
    }
    quietly(command.arg("-bb").arg(specification))?;
    Ok(())
}

/// Creates a folder that has each file at its installed path.
fn system_root(build: &Build, name: &str) -> Result<PathBuf> {
    let root = build.work.join(name);
    files::copy(build.tree(), root.join("usr"))?;
    files::copy(root.join("usr/config/service.properties"), root.join("etc/barnabas/server.properties"))?;
    fs::rename(root.join("usr/config"), root.join("usr/share/barnabas/config"))?;
    Ok(root)
}

fn fill_template(name: &str) -> Result<String> {
    let read = |name: &str| fs::read_to_string(files::source(name));
    // In both formats, a tilde marks a version that comes before the release.
    Ok(read(name)?
        .replace("@VERSION@", &VERSION.replace('-', "~"))
        .replace("@ARCHITECTURE@", ARCHITECTURE)
        .replace("@AFTER_INSTALL@", &read("service/after-install.sh")?)
        .replace("@BEFORE_REMOVAL@", &read("service/before-removal.sh")?))
}
