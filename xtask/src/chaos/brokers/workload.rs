//! Client programs in several languages that write, read and commit all the time. Their output goes to files for the
//! checker.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};

use super::network::Network;
use crate::support::install;
use crate::support::process::Process;
use crate::support::shell::{build_as_tests, cargo, root};
use crate::support::tail;

/// The name and partition count of each topic.
pub const TOPICS: &[(&str, usize)] = &[("letters", 6), ("orders", 3), ("single", 1)];
/// The topic with transactions, which only a run with tiered storage has.
const TRANSACTIONAL_TOPIC: (&str, usize) = ("payments", 2);
/// Two writers, so that their transactions interleave.
const TRANSACTIONAL_WRITERS: [&str; 2] = ["first-payer", "second-payer"];

/// All topics of a run.
pub fn topics(is_tiered: bool) -> impl Iterator<Item = (&'static str, usize)> {
    TOPICS.iter().copied().chain(is_tiered.then_some(TRANSACTIONAL_TOPIC))
}

/// The writer that exceeds its quota. Its name is also its client id.
pub const THROTTLED_WRITER: &str = "throttled-writer";
/// The group that has both classic and consumer-protocol members. Its name is also the command passed to the client
/// program that runs it.
pub const MIXED_GROUP: &str = "mixed-group";
/// The group whose members all use the consumer protocol. Its name is also a command of the client program.
const CONSUMER_GROUP: &str = "consumer-group";

/// Writers: name, language, index of the topic, records per second.
const WRITERS: &[(&str, Language, usize, u64)] = &[
    ("java-writer", Language::Java, 0, 500),
    ("python-writer", Language::Python, 1, 400),
    ("go-writer", Language::Go, 2, 500),
    ("go-second", Language::Go, 0, 300),
    ("rust-writer", Language::Rust, 0, 300),
    (THROTTLED_WRITER, Language::Java, 2, 300),
];
/// Readers: name, language, index of the topic.
const READERS: &[(&str, Language, usize)] = &[
    ("java-reader", Language::Java, 1),
    ("python-reader", Language::Python, 2),
    ("go-reader", Language::Go, 0),
    ("rust-reader", Language::Rust, 1),
];
/// Members of groups: name, language, index of the topic.
const GROUPS: &[(&str, Language, usize)] = &[
    ("java-group", Language::Java, 2),
    ("python-group", Language::Python, 0),
    ("go-group", Language::Go, 1),
    ("rust-group", Language::Rust, 1),
    (CONSUMER_GROUP, Language::Rust, 1),
    (MIXED_GROUP, Language::Java, 0),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Language {
    Java,
    Python,
    Go,
    Rust,
}

/// The installed client program for each language.
pub struct Programs {
    java: String,
    python: PathBuf,
    go: PathBuf,
    rust: PathBuf,
}

impl Programs {
    pub fn install() -> Result<Programs> {
        cargo(&build_as_tests("under_faults"))?;
        Ok(Programs {
            java: install::java("java", &[])?,
            python: install::python()?,
            go: install::go("compat/go", "chaos")?,
            rust: root().join("target/debug/examples/under_faults"),
        })
    }

    fn command(&self, language: Language, network: &Network) -> Command {
        let in_tree = |path: &str| root().join("compat").join(path).display().to_string();
        match language {
            Language::Go => network.inside(0, &self.go.to_string_lossy()),
            Language::Rust => network.inside(0, &self.rust.to_string_lossy()),
            Language::Python => {
                let mut command = network.inside(0, &self.python.to_string_lossy());
                command.arg(in_tree("python/chaos.py"));
                command
            }
            Language::Java => {
                let mut command = network.inside(0, "java");
                command
                    .args(["-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"])
                    .arg(format!("-Dlog4j2.configurationFile={}", in_tree("java/log4j2.properties")))
                    .args(["-cp", &self.java, "Chaos"]);
                command
            }
        }
    }
}

/// A running client program, and the file with its output.
pub struct Client {
    pub name: String,
    pub topic: &'static str,
    pub output: PathBuf,
    process: Process,
}

impl Client {
    fn see_errors(&self) -> String {
        tail::see(&self.output.with_extension("err"))
    }
}

/// All client programs of a run.
#[derive(Default)]
pub struct Workload {
    pub writers: Vec<Client>,
    pub readers: Vec<Client>,
    pub groups: Vec<Client>,
    /// The writers of the topic with transactions, and then its reader.
    pub transactional: Vec<Client>,
}

/// The values that a client program needs to start.
pub struct ClientSetup<'a> {
    pub network: &'a Network,
    pub programs: &'a Programs,
    pub folder: &'a Path,
    pub bootstrap: &'a str,
    pub is_tiered: bool,
}

impl ClientSetup<'_> {
    fn start(
        &self,
        name: &str,
        language: Language,
        topic: &'static str,
        arguments: &[&str],
    ) -> Result<Client> {
        let path = self.folder.join(format!("{name}.txt"));
        let mut command = self.programs.command(language, self.network);
        command
            .arg(self.bootstrap)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(File::create(&path)?)
            .stderr(File::create(self.folder.join(format!("{name}.err")))?);
        let process = Process::spawn(name, &mut command)?;
        Ok(Client { name: name.to_owned(), topic, output: path, process })
    }

    pub fn workload(&self) -> Result<Workload> {
        let mut all = Workload::default();
        for (name, language, at, rate) in WRITERS {
            let (topic, partitions) = TOPICS[*at];
            let arguments = ["writer", name, topic, &partitions.to_string(), &rate.to_string()];
            all.writers.push(self.start(name, *language, topic, &arguments)?);
        }
        for (name, language, at) in READERS {
            let (topic, partitions) = TOPICS[*at];
            all.readers.push(self.start(
                name,
                *language,
                topic,
                &["reader", topic, &partitions.to_string()],
            )?);
        }
        for (name, language, at) in GROUPS {
            let command = if [MIXED_GROUP, CONSUMER_GROUP].contains(name) { name } else { "group" };
            all.groups.push(self.start(name, *language, TOPICS[*at].0, &[command, name, TOPICS[*at].0])?);
        }
        if self.is_tiered {
            for &topic in TOPICS {
                all.readers.push(self.history_reader("history-reader", topic)?);
            }
            let (topic, partitions) = TRANSACTIONAL_TOPIC;
            for name in TRANSACTIONAL_WRITERS {
                let arguments = ["transactions", name, topic, &partitions.to_string()];
                all.transactional.push(self.start(name, Language::Go, topic, &arguments)?);
            }
            all.transactional.push(self.history_reader("history-reader", TRANSACTIONAL_TOPIC)?);
        }
        Ok(all)
    }

    fn history_reader(&self, name: &str, (topic, partitions): (&'static str, usize)) -> Result<Client> {
        let arguments = ["history-reader", topic, &partitions.to_string()];
        self.start(&format!("{name}-{topic}"), Language::Go, topic, &arguments)
    }

    /// Reads the committed records of the topic with transactions, after its writers have stopped.
    pub fn read_transactions(&self, limit: Duration) -> Result<Client> {
        let mut reader = self.history_reader("last-reader", TRANSACTIONAL_TOPIC)?;
        end(std::slice::from_mut(&mut reader), limit)?;
        Ok(reader)
    }

    /// Reads every topic from beginning to end after the writers have stopped.
    pub fn read_all(&self, limit: Duration) -> Result<Vec<Client>> {
        let mut all = Vec::new();
        for (topic, partitions) in TOPICS {
            let arguments = ["reader", topic, &partitions.to_string()];
            all.push(self.start(&format!("last-reader-{topic}"), Language::Go, topic, &arguments)?);
        }
        end(&mut all, limit)?;
        Ok(all)
    }

    /// Reads the committed offsets of all groups. Each returned client is named after its group, with the suffix
    /// `-end`.
    pub fn committed(&self, limit: Duration) -> Result<Vec<Client>> {
        let mut all = Vec::new();
        for (group, _, at) in GROUPS {
            all.push(self.start(
                &format!("{group}-end"),
                Language::Go,
                TOPICS[*at].0,
                &["committed", group],
            )?);
        }
        end(&mut all, limit)?;
        Ok(all)
    }
}

impl Workload {
    /// Returns an error if a client program has exited unexpectedly.
    pub fn check(&mut self) -> Result<()> {
        let all = [&mut self.writers, &mut self.readers, &mut self.groups, &mut self.transactional];
        for client in all.into_iter().flatten() {
            if let Some(status) = client.process.has_ended()? {
                bail!("{} ended by itself with {status}; {}", client.name, client.see_errors());
            }
        }
        Ok(())
    }
}

/// Asks programs to finish, and waits for them.
pub fn end(clients: &mut [Client], limit: Duration) -> Result<()> {
    clients.iter_mut().for_each(|client| drop(client.process.take_stdin()));
    for client in clients {
        let status =
            client.process.wait(limit).map_err(|error| anyhow!("{error:#}; {}", client.see_errors()))?;
        if !status.success() {
            bail!("{} ended with {status}; {}", client.name, client.see_errors());
        }
    }
    Ok(())
}
