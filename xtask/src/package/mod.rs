//! `cargo xtask package`: makes the tarball, the `.deb`, the `.rpm`, the container image and the Helm chart in
//! `target/package`. Their fixed files and their tests are in `packaging/`.

mod chart;
mod crates;
pub mod files;
mod image;
mod man_pages;
mod system_packages;
mod tarball;
mod verify;

use std::env::consts::ARCH;
use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use rustix::fs::Mode;

use crate::support::shell::root;
use crate::support::{install, subject};

pub use crates::Crates;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// This machine's architecture, as Debian and container images name it.
const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

#[derive(Args)]
#[command(after_help = "Examples:
  cargo xtask package
  cargo xtask package --quick --test image chart

BARNABAS_BINARY names a binary to pack instead of building one.")]
pub struct Package {
    /// Pack the ordinary release binary instead of linking a static one, and do not compress
    #[arg(long)]
    quick: bool,
    /// Then install and use the packages in namespaces, as root [default: all tests]
    #[arg(long, value_enum, num_args = 0..)]
    test: Option<Vec<verify::Test>>,
}

/// The inputs and folders that all kinds of packages share.
struct Build {
    binary: PathBuf,
    /// The folder of the finished packages.
    output: PathBuf,
    /// The folder in which the packages are put together.
    work: PathBuf,
    /// Level 0 only stores the data, in the format of gzip.
    gzip_level: u8,
}

impl Build {
    /// The unpacked tarball. The other packages take their files from it.
    fn tree(&self) -> PathBuf {
        self.work.join(format!("barnabas-{VERSION}"))
    }

    /// The program that compresses. `gzip` itself has no level 0.
    fn gzip(&self) -> &str {
        if self.gzip_level == 0 { "pigz" } else { "gzip" }
    }
}

type Step = fn(&Build) -> Result<()>;

const STEPS: [(&str, Step); 5] = [
    ("tarball", tarball::make),
    (".deb", system_packages::make_deb),
    (".rpm", system_packages::make_rpm),
    ("image", image::make),
    ("Helm chart", chart::make),
];

impl Package {
    pub fn run(self) -> Result<()> {
        ensure!(matches!(ARCH, "x86_64" | "aarch64"), "the packages are made on x86-64 or arm64");
        let tests = match self.test.as_deref() {
            Some([]) => verify::Test::value_variants(),
            chosen => chosen.unwrap_or_default(),
        };
        let mut programs = vec![("rpmbuild", "rpm"), ("ip", "iproute2"), image::AUTHORITIES_PACKAGE];
        if self.quick {
            programs.push(("pigz", "pigz"));
        }
        programs.extend(image::PROGRAMS);
        programs.extend(tests.iter().flat_map(|test| test.programs()).copied());
        install::packages(&programs)?;
        // All users must be able to read the installed files.
        rustix::process::umask(Mode::WGRP | Mode::WOTH);
        let build = Build {
            binary: self.binary()?,
            output: files::empty_folder(root().join("target/package"))?,
            work: files::empty_folder(root().join("target/package-work"))?,
            gzip_level: if self.quick { 0 } else { 9 },
        };
        for (name, make) in STEPS {
            println!("==> making the {name}");
            make(&build)?;
        }
        let mut sums = String::new();
        for name in files::names(&build.output)? {
            let path = build.output.join(&name);
            println!("{:>8} KiB  {}", path.metadata()?.len().div_ceil(1024), path.display());
            sums += &format!("{}  {name}\n", files::sha256(&path)?);
        }
        fs::write(build.output.join("SHA256SUMS"), sums)?;
        verify::run(&build, tests)
    }

    fn binary(&self) -> Result<PathBuf> {
        if !self.quick {
            subject::use_dist_profile();
        }
        subject::build(subject::Kind::Barnabas)?;
        subject::binary()
    }
}
