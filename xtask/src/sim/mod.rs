//! `cargo xtask sim`: runs seeds in an optimised build of the simulator. If a seed fails, it prints the command that
//! reproduces the failure.

mod model;

use anyhow::Result;
use clap::{Args, Subcommand};

use crate::support::shell::cargo;

#[derive(Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:
  cargo xtask sim --nodes 3 --seeds 1000
  cargo xtask sim --nodes 3 --first 417 --seeds 1 --log
  cargo xtask sim model --depth 1"
)]
pub struct Sim {
    #[command(subcommand)]
    command: Option<Command>,
    /// Number of seeds to run
    #[arg(long, conflicts_with = "seconds")]
    seeds: Option<u64>,
    /// Run seeds for this many seconds instead of a fixed number
    #[arg(long)]
    seconds: Option<u64>,
    /// First seed
    #[arg(long)]
    first: Option<u64>,
    /// Number of nodes in the cluster: 1, or 3 to 9 [default: 1]
    #[arg(long)]
    nodes: Option<u64>,
    /// Number of shards of each node [default: drawn from the seed]
    #[arg(long)]
    shards: Option<u16>,
    /// Run an application of Streams for Rust, in place of the other groups and transactions
    #[arg(long)]
    streams: bool,
    /// Run two clusters, of which one mirrors the other; without --nodes, each has 1 or 3 nodes
    #[arg(long, conflicts_with_all = ["streams", "tiered"])]
    mirror: bool,
    /// Skip the seeds without tiered storage
    #[arg(long)]
    tiered: bool,
    /// Continue after a seed fails, and list all failed seeds at the end
    #[arg(long)]
    keep_going: bool,
    /// Print every event of each run; use it with one seed
    #[arg(long)]
    log: bool,
    /// With --log, also print the file system calls on paths that contain this text
    #[arg(long, requires = "log")]
    path: Option<String>,
    /// Check that the seeds find each planted bug
    #[arg(long)]
    planted: bool,
    /// Check it only for these planted bugs, separated by commas; an unknown name lists all of them
    #[arg(long)]
    plant: Option<String>,
}

#[derive(Subcommand)]
enum Command {
    /// Check small quorums under every order of events: docs/internals/architecture.md
    Model(model::Model),
}

impl Sim {
    pub fn run(self) -> Result<()> {
        if let Some(Command::Model(model)) = self.command {
            return model.run();
        }
        let mut arguments: Vec<String> =
            ["run", "--quiet", "--profile=sim", "-p", "simulator"].map(str::to_owned).into();
        if self.planted || self.plant.is_some() {
            arguments.extend(["--features", "planted"].map(str::to_owned));
        }
        arguments.push("--".into());
        let numbers = [
            ("--seeds", self.seeds),
            ("--seconds", self.seconds),
            ("--first", self.first),
            ("--nodes", self.nodes),
            ("--shards", self.shards.map(u64::from)),
        ];
        for (name, number) in numbers {
            arguments.extend(number.map(|number| format!("{name}={number}")));
        }
        arguments.extend(self.path.map(|path| format!("--path={path}")));
        arguments.extend(self.plant.map(|name| format!("--plant={name}")));
        for (name, is_given) in [
            ("--streams", self.streams),
            ("--mirror", self.mirror),
            ("--tiered", self.tiered),
            ("--log", self.log),
            ("--keep-going", self.keep_going),
            ("--planted", self.planted),
        ] {
            arguments.extend(is_given.then(|| name.to_owned()));
        }
        cargo(&arguments.iter().map(String::as_str).collect::<Vec<_>>())
    }
}
