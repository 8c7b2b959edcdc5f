//! The stages of CI: what each one installs and runs.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use super::runner::{self, Runner};
use crate::support::shell::root;
use crate::support::{install, toolchain};

/// How a stage shares the machine when several stages run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// Runs before all others, and keeps the machine busy by itself.
    Alone,
    /// Gets the time that all phases below leave. It must not call Cargo, because it would hold Cargo's locks for long.
    Fills,
    /// Builds with Cargo, before `Computes` takes Cargo's lock.
    First,
    /// Only computes, so it runs in the background of `Waits`.
    Computes,
    /// Mostly waits for other programs.
    Waits,
    /// Has timeouts that a compiler beside it would break.
    Last,
}

pub struct Stage {
    pub name: &'static str,
    pub about: &'static str,
    pub phase: Phase,
    pub needs: &'static [Need],
    pub commands: &'static [&'static str],
}

/// The programs that xtask's commands do not install themselves, and the conditions of a stage.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Need {
    Root,
    X86_64,
    /// `barnabas` as the tests have built it, with a clock that `chaos` can shift.
    Binary,
    Simulator,
    CargoDeny,
    Go,
    Java,
    Kerberos,
    Node,
    Python,
    /// Without the database, the tests of named time zones use fixed offsets.
    TimeZones,
}

use Need::{Binary, CargoDeny, Go, Java, Kerberos, Node, Python, Root, Simulator, TimeZones, X86_64};

/// With these stages, a run on two slow cores would take over an hour. `full` runs them or longer forms of them, and so
/// does a workflow with one job for each stage.
pub const ONLY_BY_NAME: &[&str] =
    &["more-seeds", "more-clients", "features", "connectors", "operator", "console", "library"];

pub const STAGES: &[Stage] = &[
    Stage {
        name: "build",
        about: "the Rust tests and the simulator compile",
        phase: Phase::Alone,
        needs: &[],
        commands: &["xtask test --no-run"],
    },
    Stage {
        name: "test",
        about: "the README's test command, and 200 simulator seeds",
        phase: Phase::First,
        needs: &[TimeZones],
        commands: &["xtask test"],
    },
    Stage {
        name: "interop",
        about: "Apache Kafka reads our logs and metadata, and we read Kafka's",
        phase: Phase::First,
        needs: &[Java, Binary],
        commands: &["xtask interop storage", "xtask interop metadata"],
    },
    Stage {
        name: "lint",
        about: "format, tidy, generated code, clippy, ruff and mypy",
        phase: Phase::Computes,
        needs: &[Python],
        commands: &[
            "cargo fmt --all --check",
            "xtask tidy",
            "xtask codegen --check",
            "xtask lint-python",
            "cargo clippy --workspace --all-targets -- -D warnings",
        ],
    },
    Stage {
        name: "docs",
        about: "the manual's site, and rustdoc of the public libraries, without warnings",
        phase: Phase::Computes,
        needs: &[Node],
        commands: &["xtask manual", DOCS],
    },
    Stage {
        name: "features",
        about: "the binary and the libraries without their default features, and the client with Kerberos",
        phase: Phase::Computes,
        needs: &[Kerberos],
        commands: &[FEATURES, "cargo check --package barnabas-client --features gssapi"],
    },
    Stage {
        name: "crates",
        about: "Cargo can pack the public libraries",
        phase: Phase::Computes,
        needs: &[],
        commands: &["xtask crates --no-build"],
    },
    Stage {
        name: "deny",
        about: "the licences, sources and duplicate versions of dependencies",
        phase: Phase::Computes,
        needs: &[CargoDeny],
        commands: &["cargo deny check licenses bans sources"],
    },
    Stage {
        name: "seeds",
        about: "simulator seeds with up to nine nodes, with Streams, with a mirror, and with a schema registry",
        phase: Phase::Fills,
        needs: &[Simulator],
        commands: &[
            "target/sim/simulator --nodes 4 --seeds 4",
            "target/sim/simulator --nodes 5 --seeds 10",
            "target/sim/simulator --nodes 7 --seeds 2",
            "target/sim/simulator --nodes 9 --seeds 1",
            "target/sim/simulator --nodes 1 --streams --seeds 10",
            "target/sim/simulator --nodes 3 --streams --seeds 10",
            "target/sim/simulator --mirror --seeds 20",
            "target/sim/simulator --nodes 1 --first 1000000 --seeds 6",
            "target/sim/simulator --nodes 3 --first 1000000 --seeds 6",
        ],
    },
    Stage {
        name: "more-seeds",
        about: "the seeds that follow those of the stages test and seeds",
        phase: Phase::Fills,
        needs: &[Simulator],
        commands: &[
            "target/sim/simulator --nodes 1 --first 121 --seeds 630",
            "target/sim/simulator --nodes 3 --first 81 --seeds 620",
            "target/sim/simulator --nodes 4 --first 5 --seeds 6",
            "target/sim/simulator --nodes 5 --first 11 --seeds 40",
            "target/sim/simulator --nodes 7 --first 3 --seeds 8",
            "target/sim/simulator --nodes 9 --first 2 --seeds 2",
            "target/sim/simulator --nodes 1 --streams --first 11 --seeds 40",
            "target/sim/simulator --nodes 3 --streams --first 11 --seeds 40",
            "target/sim/simulator --mirror --first 21 --seeds 80",
            "target/sim/simulator --nodes 1 --first 1000006 --seeds 14",
            "target/sim/simulator --nodes 3 --first 1000006 --seeds 14",
        ],
    },
    Stage {
        name: "connectors",
        about: "the connectors against real databases and brokers",
        phase: Phase::Waits,
        needs: &[Python, Binary],
        commands: &["xtask interop connectors test --quick"],
    },
    Stage {
        name: "clients",
        about: "real clients, without and with TLS and SASL",
        phase: Phase::Waits,
        needs: &[Java, Python, Go, Node, Binary],
        commands: &["xtask interop clients --shards 3", "xtask interop clients --secure"],
    },
    Stage {
        name: "more-clients",
        about: "real clients with one shard, and on three nodes that are killed in turn",
        phase: Phase::Waits,
        needs: &[Java, Python, Go, Node, Binary],
        commands: &[
            "xtask interop clients --shards 1",
            "xtask interop clients --nodes 3 --only confluent --records 2000",
        ],
    },
    Stage {
        name: "cost",
        about: "a Produce and a Fetch request take no more instructions than expected",
        phase: Phase::Waits,
        needs: &[Python, Binary],
        commands: &["xtask bench instructions"],
    },
    Stage {
        name: "recipes",
        about: "the commands of the manual's everyday tasks, and its recipes in Python",
        phase: Phase::Waits,
        needs: &[Root, Python, Binary],
        commands: &["xtask interop recipes --quick"],
    },
    Stage {
        name: "packages",
        about: "the tarball, the services of the .deb and .rpm, the image and the chart",
        phase: Phase::Waits,
        needs: &[Root, X86_64, Go, Python, Binary],
        commands: &["xtask package --quick --test tarball service image chart"],
    },
    Stage {
        name: "chaos",
        about: "real processes under faults, for a minute",
        phase: Phase::Last,
        needs: &[Root, Java, Python, Go, Binary],
        commands: &[
            "xtask chaos power-cut",
            "xtask chaos --seed 2 --minutes 1.2 --longest 5 \
                     --faults kill,pause,cut,disk,clock,saturate,rolling,move",
        ],
    },
    Stage {
        name: "operator",
        about: "short sequences of an operator's commands, whose claims a client checks",
        phase: Phase::Last,
        needs: &[Python, Binary],
        commands: &[
            "xtask chaos operator -- --play tier,mirror,alter-copy,failover,follow,acl,promote",
            "xtask chaos operator -- --first 3 --seeds 2 --steps 3",
        ],
    },
    Stage {
        name: "console",
        about: "the console's pages in Chromium",
        phase: Phase::Last,
        needs: &[Node, Binary],
        commands: &["xtask interop pages"],
    },
    Stage {
        name: "library",
        about: "the examples of the Rust client, in a project of their own",
        phase: Phase::Last,
        needs: &[Binary],
        commands: &["xtask interop library --quick"],
    },
];

/// The binary, the public libraries, and the crates that these re-export. Two stages select the same packages, so that
/// their dependencies are checked only once.
macro_rules! public_packages {
    () => {
        "--no-default-features -p barnabas -p barnabas-client -p barnabas-http -p barnabas-protocol \
         -p barnabas-records -p barnabas-schema-client -p barnabas-schemas -p barnabas-serdes -p barnabas-streams \
         -p barnabas-streams-dsl -p barnabas-streams-state -p barnabas-streams-topology -p barnabas-types \
         -p connect -p connect-api"
    };
}

const FEATURES: &str = concat!("cargo check ", public_packages!());
const DOCS: &str = concat!(
    "cargo doc --lib --no-deps --keep-going --config build.rustdocflags=['-Dwarnings'] \
     --features barnabas-serdes/streams,barnabas-streams/http ",
    public_packages!()
);
const BUILD: &str = "cargo build --package barnabas --features test-clock";

impl Need {
    /// Why this machine cannot meet the need.
    pub fn obstacle(self) -> Option<&'static str> {
        match self {
            Root if !rustix::process::geteuid().is_root() => Some("needs root"),
            X86_64 if !cfg!(target_arch = "x86_64") => Some("needs x86-64"),
            _ => None,
        }
    }

    /// Installs or builds what is missing.
    pub fn provide(self) -> Result<()> {
        match self {
            Root | X86_64 => Ok(()),
            Binary => build_binary().map(drop),
            Simulator => Runner::default().run("cargo build --profile sim --package simulator"),
            CargoDeny => install_cargo_deny(),
            Go => toolchain::GO.require(),
            Java => toolchain::JDK.require().and_then(|()| toolchain::MAVEN.require()),
            Kerberos => install::kerberos_headers(),
            Node => toolchain::NODE.require(),
            Python => install::interpreter(&root()).map(drop),
            TimeZones if Path::new("/usr/share/zoneinfo/UTC").exists() => Ok(()),
            TimeZones => install::with_apt(&["tzdata"]),
        }
    }

    /// Tells a stage's commands where `provide` has put things.
    pub fn announce(self, runner: &mut Runner) -> Result<()> {
        match self {
            Binary => runner.set_variable("BARNABAS_BINARY", runner::directory()?.join("barnabas")),
            CargoDeny => runner.set_variable("PATH", path_with_cargo_deny()?),
            _ => {}
        }
        Ok(())
    }
}

/// Returns the path of the debug binary.
pub fn build_binary() -> Result<PathBuf> {
    Runner::default().run(BUILD)?;
    // A copy, because later builds with other features replace Cargo's file.
    let copy = runner::directory()?.join("barnabas");
    fs::copy(root().join("target/debug/barnabas"), &copy)?;
    Ok(copy)
}

fn path_with_cargo_deny() -> Result<OsString> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let installed = install::cache()?.join("cargo-deny/bin");
    Ok(std::env::join_paths(std::env::split_paths(&path).chain([installed]))?)
}

/// Takes conda-forge's build if possible, because Cargo needs ten minutes to build it.
fn install_cargo_deny() -> Result<()> {
    let path = path_with_cargo_deny()?;
    let is_found = |program| std::env::split_paths(&path).any(|directory| directory.join(program).is_file());
    if is_found("cargo-deny") {
        return Ok(());
    }
    let (program, arguments) = match is_found("micromamba") {
        true => ("micromamba", ["create", "--yes", "--channel=conda-forge", "cargo-deny=0.19", "--prefix"]),
        false => ("cargo", ["install", "--locked", "--debug", "cargo-deny@0.19.0", "--root"]),
    };
    println!("==> installing cargo-deny with {program}");
    let directory = install::cache()?.join("cargo-deny");
    install::quietly(Command::new(program).args(arguments).arg(directory)).map(drop)
}
