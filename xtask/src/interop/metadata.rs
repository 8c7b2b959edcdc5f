//! Checks that the metadata log is compatible with Apache Kafka. Barnabas formats and writes a directory, Kafka dumps
//! the logs in it and starts from it, and then Barnabas opens it again. Barnabas also opens a directory that Kafka has
//! formatted and written.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::support::install;
use crate::support::shell::{build_as_tests, cargo_program, root};
use crate::support::subject::{Kind, Settings};

#[derive(Args)]
pub struct Metadata {
    /// Folder for the directories; it is emptied first
    #[arg(long, default_value = "target/interop-metadata")]
    folder: PathBuf,
}

impl Metadata {
    pub fn run(&self) -> Result<()> {
        let folder = root().join(&self.folder);
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        ours_then_kafka(&folder.join("ours"))?;
        kafka_then_ours(&folder.join("kafka"))?;
        println!("interop metadata: Kafka and Barnabas read each other's metadata logs");
        Ok(())
    }
}

fn ours_then_kafka(folder: &Path) -> Result<()> {
    let kafka = Settings::new(Kind::Kafka, folder.to_owned())?;
    let data = kafka.data();
    node(&data, &["format"])?;
    node(&data, &["create", "one", "two", "three"])?;
    node(&data, &["create", "four"])?;
    let listed = node(&data, &["list"])?;
    dump(&data)?;
    let broker = kafka.start()?;
    let bootstrap = kafka.bootstrap();
    let described = topics(&bootstrap, &["--list"])?;
    for name in ["one", "two", "three", "four"] {
        if !described.lines().any(|line| line == name) {
            bail!("Kafka does not list topic {name}:\n{described}");
        }
    }
    topics(&bootstrap, &["--create", "--topic", "five", "--partitions", "2"])?;
    broker.stop()?;
    let after = node(&data, &["list"])?;
    let topics_of = |text: &str| -> Vec<String> {
        text.lines().filter(|line| line.starts_with("topic")).map(str::to_owned).collect()
    };
    let kept = topics_of(&after);
    if topics_of(&listed).iter().any(|line| !kept.contains(line)) || !after.contains("topic five ") {
        bail!("topics are missing after Kafka has run. Before:\n{listed}\nAfter:\n{after}");
    }
    node(&data, &["create", "six"])?;
    dump(&data)?;
    println!("Kafka reads a directory that Barnabas formatted and wrote, and Barnabas opens it again");
    Ok(())
}

fn kafka_then_ours(folder: &Path) -> Result<()> {
    let kafka = Settings::new(Kind::Kafka, folder.to_owned())?;
    let broker = kafka.start()?;
    topics(&kafka.bootstrap(), &["--create", "--topic", "one", "--partitions", "3"])?;
    broker.stop()?;
    let listed = node(&kafka.data(), &["create", "two"]).and_then(|_| node(&kafka.data(), &["list"]))?;
    for name in ["topic one ", "topic two "] {
        if !listed.contains(name) {
            bail!("Barnabas does not list {name}:\n{listed}");
        }
    }
    dump(&kafka.data())?;
    let broker = kafka.start()?;
    let described = topics(&kafka.bootstrap(), &["--list"])?;
    broker.stop()?;
    if !described.lines().any(|line| line == "two") {
        bail!("Kafka does not list topic two:\n{described}");
    }
    println!("Barnabas opens a directory that Kafka formatted, and Kafka continues with it");
    Ok(())
}

/// Runs the metadata part of a node, without its server.
fn node(data: &Path, arguments: &[&str]) -> Result<String> {
    let [command, topics @ ..] = arguments else { bail!("no command") };
    output(Command::new(cargo_program()).args(build_as_tests("metadata_node")).current_dir(root()))?;
    output(
        Command::new(root().join("target/debug/examples/metadata_node")).arg(command).arg(data).args(topics),
    )
}

fn java(class: &str) -> Result<Command> {
    let logging = root().join("compat/java/log4j2.properties");
    let mut command = Command::new("java");
    command.args(["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]);
    command.arg(format!("-Dlog4j2.configurationFile={}", logging.display()));
    command.arg("-cp").arg(install::kafka_class_path()?).arg(class);
    Ok(command)
}

fn topics(bootstrap: &str, arguments: &[&str]) -> Result<String> {
    let mut command = java("org.apache.kafka.tools.TopicCommand")?;
    output(command.args(["--bootstrap-server", bootstrap]).args(arguments))
}

/// Decodes every log and snapshot of the metadata directory with Kafka's own tool.
fn dump(data: &Path) -> Result<()> {
    let log = data.join("__cluster_metadata-0");
    let mut files = vec![data.join("bootstrap.checkpoint")];
    for entry in fs::read_dir(&log)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "log" || extension == "checkpoint") {
            files.push(path);
        }
    }
    let names: Vec<_> = files.iter().map(|path| path.display().to_string()).collect();
    let mut command = java("org.apache.kafka.tools.DumpLogSegments")?;
    let text = output(command.args(["--cluster-metadata-decoder", "--files", &names.join(",")]))?;
    let batches = text.matches("isvalid: true").count();
    let refused = ["isvalid: false", "Could not read", "xception"].iter().find(|bad| text.contains(**bad));
    if batches == 0 || refused.is_some() {
        bail!(
            "Kafka's dump of {} has {batches} valid batches and reports {refused:?}:\n{text}",
            log.display()
        );
    }
    println!("{} files, {batches} batches dumped", files.len());
    Ok(())
}

fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if !output.status.success() {
        bail!("{command:?} ended with {}\n{text}{}", output.status, String::from_utf8_lossy(&output.stderr));
    }
    Ok(text)
}
