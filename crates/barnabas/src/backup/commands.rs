//! `barnabas backup list` and `barnabas backup verify`. They need only the bucket, and never write to it.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, ensure};
use backup::{Repository, StoreBucket};
use clap::{Args, Parser, Subcommand};
use serde_json::{Value, json};
use text::plural;

use super::reading::{self, Progress, size, summary_json, time};
use crate::node::{Overrides, exit_code, given};

/// Lists and verifies the backups that a cluster with barnabas.backup.url makes. No node has to run.
#[derive(Parser)]
#[command(after_help = "Examples:
  barnabas backup list server.properties
  barnabas backup list --from s3://my-bucket/production --json
  barnabas backup verify server.properties
  barnabas backup verify --from file:///mnt/backups --backup 412

To restore one, see: barnabas restore --help")]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Lists the backups that can be restored, oldest first
    List(Common),
    /// Reads all records of a backup and checks them. Exit code 1 if it is damaged or incomplete
    Verify {
        #[command(flatten)]
        common: Common,
        /// The number of the backup [default: the newest]
        #[arg(long, value_name = "NUMBER")]
        backup: Option<u64>,
    },
}

#[derive(Args)]
struct Common {
    /// A properties file with barnabas.backup.url, the store's credentials and the encryption key
    file: Option<PathBuf>,
    /// The URL of the backups, instead of the file's
    #[arg(long, value_name = "URL")]
    from: Option<String>,
    /// Print JSON, for programs
    #[arg(long)]
    json: bool,
    /// Overrides a value of the file; can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE")]
    values: Vec<String>,
}

impl Common {
    async fn open(&self) -> Result<Repository<StoreBucket>> {
        let overrides = Overrides::of_values(self.values.clone());
        let given = given(self.file.as_ref(), &overrides).map_err(anyhow::Error::msg)?;
        reading::open(&given.values(), self.from.as_deref()).await
    }
}

/// Runs the command. The first argument is its name.
pub fn run(mut arguments: Vec<OsString>) -> ExitCode {
    arguments[0] = "barnabas backup".into();
    exit_code(match crate::arguments::parse::<Arguments>(arguments).command {
        Command::List(common) => reading::block_on(list(&common)),
        Command::Verify { common, backup } => reading::block_on(verify(&common, backup)),
    })
}

async fn list(common: &Common) -> Result<()> {
    let newest = common.open().await?.backup(None).await?;
    if common.json {
        println!("{:#}", newest.kept().map(summary_json).collect::<Value>());
        return Ok(());
    }
    println!("{:<8}{:<22}{:<8}{:<12}STATE", "BACKUP", "TIME", "TOPICS", "SIZE");
    for summary in newest.kept() {
        let state = match summary.partitions_behind {
            0 => "complete".to_owned(),
            count => format!("{} behind", plural(count, "partition")),
        };
        println!(
            "{:<8}{:<22}{:<8}{:<12}{state}",
            summary.number,
            time(summary),
            summary.topics,
            size(summary.bytes)
        );
    }
    Ok(())
}

async fn verify(common: &Common, number: Option<u64>) -> Result<()> {
    let repository = common.open().await?;
    let manifest = repository.backup(number).await?;
    let summary = &manifest.summary;
    let progress = Progress::new("Read", summary.bytes);
    let verified = backup::verify(&repository, &manifest, &|bytes| progress.add(bytes)).await?;
    drop(progress);
    let behind: Vec<String> = manifest.problems().collect();
    if common.json {
        let mut report = summary_json(summary);
        report["partitions"] = json!(verified.partitions);
        report["records"] = json!(verified.records);
        report["damaged"] = json!(verified.damages);
        report["behind"] = json!(behind);
        println!("{report:#}");
    } else {
        for line in verified.damages.iter().chain(&behind) {
            println!("{line}");
        }
        let records = plural(verified.records, "record");
        let partitions = plural(verified.partitions - verified.damages.len(), "partition");
        println!(
            "Backup {} of {}: {records} in {partitions} can be restored.",
            summary.number,
            time(summary)
        );
    }
    ensure!(
        verified.damages.is_empty(),
        "the backup is damaged in {}",
        plural(verified.damages.len(), "partition")
    );
    ensure!(behind.is_empty(), "the backup is behind in {}", plural(behind.len(), "partition"));
    Ok(())
}
