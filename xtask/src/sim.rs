//! `cargo xtask sim`: runs seeds in an optimised build of the simulator. If a seed fails, it prints the command that
//! reproduces the failure.

use anyhow::Result;
use clap::Args;

use crate::shell::cargo;

#[derive(Args, Default)]
pub struct Sim {
    /// Number of seeds to run
    #[arg(long, conflicts_with = "seconds")]
    pub seeds: Option<u64>,
    /// Run seeds for this many seconds instead of a fixed number
    #[arg(long)]
    pub seconds: Option<u64>,
    /// First seed
    #[arg(long)]
    pub first: Option<u64>,
    /// Number of nodes in the cluster: 1, or 3 to 9 [default: 1]
    #[arg(long)]
    pub nodes: Option<u64>,
    /// Number of shards of each node [default: drawn from the seed]
    #[arg(long)]
    pub shards: Option<u16>,
    /// Run an application of Streams for Rust, in place of the other groups and transactions
    #[arg(long)]
    pub streams: bool,
    /// Continue after a seed fails, and list all failed seeds at the end
    #[arg(long)]
    pub keep_going: bool,
    /// Print every event of each run; use it with one seed
    #[arg(long)]
    pub log: bool,
    /// With --log, also print the file system calls on paths that contain this text
    #[arg(long, requires = "log")]
    pub path: Option<String>,
    /// Check that the seeds find each planted bug
    #[arg(long)]
    pub planted: bool,
    /// Check it for this planted bug only; an unknown name lists all of them
    #[arg(long)]
    pub plant: Option<String>,
}

impl Sim {
    pub fn run(self) -> Result<()> {
        let mut arguments: Vec<String> =
            ["run", "--quiet", "--release", "-p", "simulator"].map(str::to_owned).into();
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
            ("--log", self.log),
            ("--keep-going", self.keep_going),
            ("--planted", self.planted),
        ] {
            arguments.extend(is_given.then(|| name.to_owned()));
        }
        cargo(&arguments.iter().map(String::as_str).collect::<Vec<_>>())
    }
}
