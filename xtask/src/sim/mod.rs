//! `cargo xtask sim`: runs seeds in an optimised build of the simulator. If a seed fails, it prints the command that
//! reproduces the failure.

mod model;

use anyhow::Result;
use clap::{Args, Subcommand};

use crate::planted::{Finder, Mode, Search};
use crate::support::shell::cargo;

/// How many seeds each planted bug gets by default.
const PLANTED_SEEDS: u64 = 1000;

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
    #[arg(long, conflicts_with = "seconds")]
    planted: bool,
    /// Check it only for these planted bugs, separated by commas; an unknown name lists all of them
    #[arg(long, conflicts_with = "seconds", value_delimiter = ',')]
    plant: Vec<String>,
}

#[derive(Subcommand)]
enum Command {
    /// Check small quorums under every order of events: crates/node/rules/raft/src/model
    Model(model::Model),
}

impl Sim {
    pub fn run(self) -> Result<()> {
        if let Some(Command::Model(model)) = self.command {
            return model.run();
        }
        if self.planted || !self.plant.is_empty() {
            return self.find_planted();
        }
        let mut arguments: Vec<String> =
            ["run", "--quiet", "--profile=sim", "-p", "simulator", "--"].map(str::to_owned).into();
        for (name, number) in [("--seeds", self.seeds), ("--seconds", self.seconds), ("--first", self.first)]
        {
            arguments.extend(number.map(|number| format!("{name}={number}")));
        }
        arguments.extend(self.options());
        cargo(&arguments.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn find_planted(&self) -> Result<()> {
        let mode = match self.nodes {
            _ if self.streams => Some(Mode::Streams),
            _ if self.mirror => Some(Mode::Mirror),
            Some(1) => Some(Mode::SingleNode),
            Some(_) => Some(Mode::Cluster),
            None => None,
        };
        let first = self.first.unwrap_or(1);
        let seeds = first..first.saturating_add(self.seeds.unwrap_or(PLANTED_SEEDS));
        let search = Search { seeds, options: self.options(), has_mode: mode.is_some() };
        if !self.plant.is_empty() {
            return search.find_named(&self.plant);
        }
        search.find(|bug| bug.finder == Finder::Simulator(mode.unwrap_or(Mode::SingleNode)))
    }

    /// The simulator's options, except for the range of seeds.
    fn options(&self) -> Vec<String> {
        let mut options = Vec::new();
        options.extend(self.nodes.map(|nodes| format!("--nodes={nodes}")));
        options.extend(self.shards.map(|shards| format!("--shards={shards}")));
        options.extend(self.path.as_ref().map(|path| format!("--path={path}")));
        for (name, is_given) in [
            ("--streams", self.streams),
            ("--mirror", self.mirror),
            ("--tiered", self.tiered),
            ("--log", self.log),
            ("--keep-going", self.keep_going),
        ] {
            options.extend(is_given.then(|| name.to_owned()));
        }
        options
    }
}
