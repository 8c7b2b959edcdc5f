//! The broker under test: Barnabas' optimized binary or Apache Kafka, started with the same properties.

use std::ffi::OsStr;
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use testkit::{Wait, free_port};

use crate::support::process::Process;
use crate::support::shell::{cargo, root};
use crate::support::{install, launch, tail};

/// How long to wait for the broker to shut down, in seconds. With ten thousand partitions on a slow disk, a shutdown
/// takes minutes.
const STOP_SECONDS: u64 = 300;
const CLUSTER_ID: &str = "QmFybmFiYXMgdGVzdCBvbm";

static IS_DIST: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    Barnabas,
    Kafka,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Barnabas => "barnabas",
            Kind::Kafka => "kafka",
        }
    }
}

/// The release that runs where the kind is [`Kind::Kafka`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum KafkaRelease {
    #[value(name = "3.9", alias = "3.9.1")]
    V39,
    #[default]
    #[value(name = "4.3", alias = "4.3.1")]
    V43,
    #[value(name = "4.4", alias = "4.4.0")]
    V44,
}

impl KafkaRelease {
    pub fn class_path(self) -> Result<String> {
        match self {
            KafkaRelease::V39 => install::java("kafka-3.9", &[]),
            KafkaRelease::V43 => install::kafka_class_path(),
            KafkaRelease::V44 => install::java("kafka-4.4", &[]),
        }
    }

    /// Whether a new cluster has share groups and the consumer protocol of KIP-848.
    pub fn has_new_groups(self) -> bool {
        self != KafkaRelease::V39
    }
}

/// How to start a broker.
#[derive(Clone, Debug)]
pub struct Settings {
    pub kind: Kind,
    pub kafka_release: KafkaRelease,
    pub folder: PathBuf,
    pub port: u16,
    /// Broker properties that override those common to all tests.
    pub properties: Vec<(String, String)>,
    /// Options of the Java virtual machine, for Kafka.
    pub java: Vec<String>,
    /// The processors that the broker may use, in the notation of taskset.
    pub processors: Option<String>,
    /// Whether Barnabas logs at level info, which `node_log` needs.
    pub logs_info: bool,
    /// A Barnabas binary to run instead of the current build.
    pub program: Option<PathBuf>,
}

/// The JVM options that Kafka's start script uses.
pub const JAVA_AS_SHIPPED: &[&str] = &[
    "-Xmx1g",
    "-Xms1g",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
];

/// JVM options for tests that do not measure speed.
pub const JAVA_SMALL: &[&str] =
    &["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"];

impl Settings {
    pub fn new(kind: Kind, folder: PathBuf) -> Result<Settings> {
        let java = JAVA_SMALL.iter().map(|&option| option.to_owned()).collect();
        Ok(Settings {
            kind,
            kafka_release: KafkaRelease::default(),
            folder,
            port: free_port(),
            properties: Vec::new(),
            java,
            processors: None,
            logs_info: false,
            program: None,
        })
    }

    pub fn property(mut self, key: &str, value: impl ToString) -> Settings {
        self.properties.push((key.to_owned(), value.to_string()));
        self
    }

    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    pub fn bootstrap(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub fn write_properties(&self, controller_port: u16) -> Result<PathBuf> {
        let mut text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=127.0.0.1:{controller_port}\n\
             controller.listener.names=CONTROLLER\n\
             listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{controller_port}\nlog.dirs={}\n\
             offsets.topic.replication.factor=1\ntransaction.state.log.replication.factor=1\n\
             transaction.state.log.min.isr=1\nshare.coordinator.state.topic.replication.factor=1\n\
             share.coordinator.state.topic.min.isr=1\n",
            self.port,
            self.data().display(),
        );
        for (key, value) in &self.properties {
            text.push_str(&format!("{key}={value}\n"));
        }
        let file = self.folder.join("server.properties");
        fs::write(&file, text)?;
        Ok(file)
    }

    /// Starts the broker and waits until its port answers. An empty data folder is formatted first.
    pub fn start(&self) -> Result<Subject> {
        let subject = self.launch()?;
        subject.until_ready()
    }

    /// Formats an empty data folder if the broker requires that. This is a separate step so that formatting is not
    /// included when a startup is timed.
    pub fn prepare(&self) -> Result<PathBuf> {
        fs::create_dir_all(&self.folder)?;
        let properties = self.write_properties(free_port())?;
        if self.kind == Kind::Kafka && !self.data().join("meta.properties").exists() {
            launch::format(self.storage_tool()?, CLUSTER_ID, &properties, &["--standalone"])?;
        }
        Ok(properties)
    }

    /// Starts the broker without waiting.
    pub fn launch(&self) -> Result<Subject> {
        let properties = self.prepare()?;
        let process = launch::start(self.kind.name(), self.server()?, &properties, &self.log())?;
        Ok(Subject { process, settings: self.clone() })
    }

    /// The command that runs the node. It lacks the properties file.
    pub fn server(&self) -> Result<Command> {
        if self.kind == Kind::Kafka {
            return self.kafka("kafka.Kafka");
        }
        let mut command = self.pinned(self.program.clone().map_or_else(binary, Ok)?);
        command.arg("server");
        if self.logs_info {
            command.env("BARNABAS_LOG", "info");
        }
        Ok(command)
    }

    /// The command that runs `kafka-storage`. For Barnabas it is always the current build.
    pub fn storage_tool(&self) -> Result<Command> {
        if self.kind == Kind::Kafka {
            return self.kafka("kafka.tools.StorageTool");
        }
        let mut command = launch::supervised(binary()?);
        command.arg("kafka-storage");
        Ok(command)
    }

    pub fn log(&self) -> PathBuf {
        self.folder.join("server.log")
    }

    /// Builds a command whose process is pinned to the chosen processors. The process is terminated when this tool
    /// exits, even if the tool is interrupted.
    fn pinned(&self, program: impl AsRef<OsStr>) -> Command {
        let Some(processors) = &self.processors else { return launch::supervised(program) };
        let mut command = launch::supervised("taskset");
        command.args(["-c", processors]).arg(program);
        command
    }

    pub fn kafka(&self, class: &str) -> Result<Command> {
        let logging = root().join("compat/java/log4j2.properties");
        let mut command = self.pinned("java");
        command
            .args(&self.java)
            .arg(format!("-Dlog4j2.configurationFile={}", logging.display()))
            .arg("-cp")
            .arg(self.kafka_release.class_path()?)
            .arg(class);
        Ok(command)
    }
}

/// From now on, this process builds and runs Barnabas as the packages have it: static, with link-time optimization.
pub fn use_dist_profile() {
    IS_DIST.store(true, Ordering::Relaxed);
}

/// The Cargo profile of the programs under test, which is also their folder in `target`.
fn profile() -> &'static str {
    if IS_DIST.load(Ordering::Relaxed) { "dist" } else { "release" }
}

/// Builds the optimized binary, unless `BARNABAS_BINARY` names one or the broker is Kafka.
pub fn build(kind: Kind) -> Result<()> {
    if kind == Kind::Kafka || std::env::var_os("BARNABAS_BINARY").is_some() {
        return Ok(());
    }
    if IS_DIST.load(Ordering::Relaxed) {
        // Only the last crate gets the flag, because procedural macros cannot be linked statically.
        let link_statically = "-Ctarget-feature=+crt-static";
        return cargo(&[
            "rustc",
            "--profile=dist",
            "--locked",
            "-pbarnabas",
            "--bin=barnabas",
            "--",
            link_statically,
        ]);
    }
    cargo(&["build", "--profile", profile(), "--quiet", "--package", "barnabas"])
}

/// Builds an example with the profile of the binary. Returns its path.
pub fn build_example(example: &str) -> Result<PathBuf> {
    // With `--package`, Cargo would choose other features than for the binary, and compile the dependencies again.
    cargo(&["build", "--profile", profile(), "--quiet", "--example", example])?;
    Ok(root().join("target").join(profile()).join("examples").join(example))
}

/// Barnabas' optimized binary, or the one that `BARNABAS_BINARY` names.
pub fn binary() -> Result<PathBuf> {
    let path = match std::env::var_os("BARNABAS_BINARY") {
        Some(path) => PathBuf::from(path),
        None => root().join("target").join(profile()).join("barnabas"),
    };
    if !path.exists() {
        bail!(
            "{} does not exist: build it with cargo build -p barnabas --profile {}",
            path.display(),
            profile()
        );
    }
    Ok(path)
}

/// A running broker. It is killed when this value is dropped.
pub struct Subject {
    pub process: Process,
    pub settings: Settings,
}

impl Subject {
    pub fn until_ready(mut self) -> Result<Subject> {
        let address = SocketAddr::from(([127, 0, 0, 1], self.settings.port));
        launch::until_ready(&mut self.process, &self.settings.log(), Wait::LONG.every_ms(5), || {
            TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok()
        })?;
        Ok(self)
    }

    pub fn log_tail(&self) -> String {
        tail::see(&self.settings.log())
    }

    /// Shuts the broker down cleanly.
    pub fn stop(mut self) -> Result<()> {
        let status = self.process.terminate(Duration::from_secs(STOP_SECONDS))?;
        // Java exits with status 143 after SIGTERM, so that counts as success too
        if !status.success() && status.code() != Some(143) {
            bail!("{} ended with {status}\n{}", self.settings.kind.name(), self.log_tail());
        }
        Ok(())
    }

    /// CPU seconds that the broker has used so far, in user and kernel mode.
    pub fn cpu_seconds(&self) -> Result<f64> {
        cpu_seconds(self.process.id())
    }

    pub fn open_files(&self) -> Result<usize> {
        Ok(fs::read_dir(format!("/proc/{}/fd", self.process.id()))?.count())
    }

    /// Resident memory in KiB.
    pub fn resident_kib(&self) -> Result<u64> {
        resident_kib(self.process.id())
    }

    pub fn anonymous_kib(&self) -> Result<u64> {
        anonymous_kib(self.process.id())
    }
}

/// Resident memory of a process in KiB.
pub fn resident_kib(process: u32) -> Result<u64> {
    status_kib(process, "VmRSS:")
}

/// Resident memory without the pages of files, which the kernel may take away at any time.
pub fn anonymous_kib(process: u32) -> Result<u64> {
    status_kib(process, "RssAnon:")
}

fn status_kib(process: u32, field: &str) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let value = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
    Ok(value.with_context(|| format!("/proc/PID/status has no {field}"))?.parse()?)
}

/// CPU seconds of a process, from fields 14 and 15 of `/proc/<pid>/stat`, which count hundredths of a second.
pub fn cpu_seconds(process: u32) -> Result<f64> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    let after_name = stat.rsplit_once(')').context("cannot parse /proc/PID/stat")?.1;
    let fields: Vec<&str> = after_name.split_whitespace().collect();
    let ticks = |at: usize| -> Result<f64> {
        Ok(fields.get(at).context("cannot parse /proc/PID/stat")?.parse::<f64>()?)
    };
    Ok((ticks(11)? + ticks(12)?) / 100.0)
}
