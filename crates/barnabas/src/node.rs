//! `barnabas server`, which runs a node, and `barnabas check-config`.

use std::ffi::OsString;
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use server::configuration::secrets::{suggests_secret, without_value};
use server::configuration::{ConfigurationValues, ValueSource, data_folder, environment_variables};
use server::process::ProcessEnd;
use server::services::NodeHandle;
use server::start_check::{self, Startable};

use crate::daemon::{self, Progress, Reporter};
use crate::services::{AUTO, NodeServices};
use crate::temporary::Temporary;
use crate::{log_file, mistakes, schema_registry};

/// Starts a node in the foreground. Ctrl-C, SIGTERM or SIGHUP shuts it down cleanly.
#[derive(Parser)]
#[command(after_help = "Examples:
  barnabas server
  barnabas server --port 19092 --data second
  barnabas server --schema-registry --connect
  barnabas server --temporary
  barnabas server config/server.properties
  barnabas server config/server.properties --override log.dirs=/data --override num.partitions=3
  barnabas server --override barnabas.console.listener=127.0.0.1:18080

Environment: KAFKA_LOG_DIRS sets log.dirs, BARNABAS_SHARDS sets barnabas.shards, and so on. BARNABAS_LOG=info logs more.")]
#[command(version, group = clap::ArgGroup::new("to_file").multiple(true))]
pub struct Start {
    /// A properties file, as for Kafka. Without one, a single node starts on 127.0.0.1:9092
    file: Option<PathBuf>,
    #[command(flatten)]
    overrides: Overrides,
    /// For tests: takes free ports and a temporary directory, prints the addresses as one line of JSON when it is ready,
    /// and stops when the program that has started it ends
    #[arg(long, conflicts_with_all = ["file", "data", "daemon"])]
    temporary: bool,
    /// Runs in the background, and returns when the node is ready. The default log file is $LOG_DIR/kafkaServer.out
    #[arg(long, group = "to_file")]
    daemon: bool,
    #[arg(long, hide = true)]
    report_progress: bool,
    /// Writes the output to this file, which is rotated when it is full and at midnight UTC
    #[arg(long, value_name = "FILE", group = "to_file", overrides_with = "log_file")]
    log_file: Option<PathBuf>,
    #[command(flatten)]
    log_limits: log_file::Limits,
}

#[derive(clap::Args, Default)]
pub struct Overrides {
    /// The port for clients. The controller of a single node takes the next port
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// The directory for the node's data (log.dirs)
    #[arg(long, value_name = "DIR")]
    data: Option<String>,
    /// Runs a schema registry too, on 127.0.0.1:8081 unless barnabas.schema.registry.listener is set
    #[arg(long)]
    schema_registry: bool,
    /// Runs a Kafka Connect worker too, on 127.0.0.1:8083 unless connect.listeners is set
    #[arg(long)]
    connect: bool,
    /// Runs a file that was written for Kafka with ZooKeeper, as a cluster of one node
    #[arg(long, requires = "file")]
    single_node: bool,
    /// Overrides a value of the file; can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE")]
    values: Vec<String>,
}

impl Overrides {
    pub fn of_values(values: Vec<String>) -> Overrides {
        Overrides { values, ..Overrides::default() }
    }

    pub fn with_data(self, data: Option<String>) -> Overrides {
        Overrides { data, ..self }
    }
}

/// Checks a properties file for errors and unknown names. Exit code 1 if a node would not start with it.
#[derive(Parser)]
#[command(
    bin_name = "barnabas check-config",
    after_help = "Examples:
  barnabas check-config config/server.properties
  barnabas check-config config/server.properties --override num.partitions=3"
)]
pub struct Check {
    /// The properties file
    #[arg(required_unless_present = "container")]
    file: Option<PathBuf>,
    /// Checks the mounted file and the variables as the container image reads them
    #[arg(long, conflicts_with_all = ["file", "Overrides"])]
    container: bool,
    #[command(flatten)]
    overrides: Overrides,
}

pub fn start(arguments: Vec<OsString>) -> ExitCode {
    // Kafka's script accepts `-daemon` with a single dash, but clap does not, so rewrite it to `--daemon`.
    let mut arguments: Vec<OsString> =
        arguments.into_iter().map(|word| if word == "-daemon" { "--daemon".into() } else { word }).collect();
    let start: Start = crate::arguments::parse(arguments.clone());
    let outcome = if start.daemon {
        arguments.retain(|word| word != "--daemon");
        // The node repeats these in its log, and reports its errors itself. A pipe can be read only once.
        if start.file.as_deref().is_none_or(Path::is_file)
            && let Ok(given) = given(start.file.as_ref(), &start.overrides)
        {
            warn_all(&warnings(start.file.as_deref(), &given));
        }
        let log = start.log_file.unwrap_or_else(|| daemon::default_log("kafkaServer.out"));
        daemon::start_and_wait("server", &arguments[1..], &log)
    } else {
        run_in_foreground(&start)
    };
    exit_code(outcome)
}

/// Converts the result of starting a node into an exit code, and prints the error if there is one.
pub fn exit_code(outcome: anyhow::Result<()>) -> ExitCode {
    outcome.map_or_else(|error| fail(&format!("{error:#}")), |()| ExitCode::SUCCESS)
}

fn run_in_foreground(start: &Start) -> anyhow::Result<()> {
    // Both keep the standard output that the log file replaces.
    let reporter = Reporter::new(start.report_progress)?;
    let temporary = start.temporary.then(Temporary::new).transpose()?;
    log_file::run_with(start.log_file.as_deref(), start.log_limits, || {
        run(start, &reporter, temporary.as_ref())
    })
}

fn run(start: &Start, reporter: &Reporter, temporary: Option<&Temporary>) -> anyhow::Result<()> {
    let given = match temporary {
        Some(temporary) => given_for_temporary(temporary, &start.overrides),
        None => given(start.file.as_ref(), &start.overrides),
    };
    let mut given = given.map_err(anyhow::Error::msg)?;
    warn_all(&mistakes::of_node(start.file.as_deref(), &given));
    if let Err(error) = given.check() {
        // A warning may name the cause, such as a separator that hides a required key.
        warn_all(&given.warnings());
        return Err(error.into());
    }
    close_default_directory(&given);
    let services = NodeServices::reserve(&mut given)?;
    let start_services = |node: &Arc<NodeHandle>| {
        let lines = services.start(node)?;
        if let Some(temporary) = temporary {
            temporary.announce(node, &lines)?;
        }
        let is_alone = server::is_only_controller(&node.config);
        reporter.report(if is_alone { Progress::Starting } else { Progress::AwaitsNodes });
        Ok(lines)
    };
    check_end(server::node::run(&given, &start_services, &|| reporter.report(Progress::Ready))?)
}

/// Earlier releases have made the default directory readable by every user. One that the user has named stays as it is.
fn close_default_directory(given: &ConfigurationValues) {
    if given.place("log.dirs") == Some(&ValueSource::Default)
        && let Some(directory) = given.values().get("log.dirs")
        && let Ok(metadata) = std::fs::metadata(directory)
    {
        let _ = std::fs::set_permissions(directory, Permissions::from_mode(metadata.mode() & !0o007));
    }
}

fn warnings(file: Option<&Path>, given: &ConfigurationValues) -> Vec<String> {
    [given.warnings(), mistakes::of_node(file, given)].concat()
}

fn warn_all(warnings: &[String]) {
    for warning in warnings {
        server::node::warn(warning);
    }
}

/// Returns `Ok` if the node stopped normally, or an error with the reason if it failed.
pub fn check_end(end: ProcessEnd) -> anyhow::Result<()> {
    match end {
        ProcessEnd::Stopped => Ok(()),
        ProcessEnd::Failed(reason) => anyhow::bail!(reason),
    }
}

pub fn check_config(arguments: Vec<OsString>) -> ExitCode {
    let Check { file, container, overrides } = crate::arguments::parse(arguments);
    let given = if container { given_in_container() } else { given(file.as_ref(), &overrides) };
    let given = match given {
        Ok(given) => given,
        Err(message) => return fail(&message),
    };
    for warning in warnings(file.as_deref(), &given) {
        println!("warning: {warning}");
    }
    let name = given.file_name().to_owned();
    let checked = given.check().map_err(|error| error.to_string()).and_then(|config| {
        let with_services = |mut startable: Startable| {
            let (warnings, lines) = NodeServices::check(&config)?;
            startable.warnings.extend(warnings);
            lines.iter().for_each(|line| println!("{line}"));
            Ok(startable)
        };
        start_check::check(&config, &name)
            .and_then(with_services)
            .map_err(|error| format!("{name}: valid, but a node cannot start with this file: {error:#}"))
    });
    match checked {
        Ok(startable) => {
            println!("{}", describe(&name, &startable));
            ExitCode::SUCCESS
        }
        Err(message) => fail(&message),
    }
}

/// Returns the report to print for a configuration file that a node can start with.
fn describe(file: &str, startable: &Startable) -> String {
    let warnings: String = startable.warnings.iter().map(|text| format!("warning: {text}\n")).collect();
    let verdict = match &startable.command {
        None => "valid, a node can start with this file".to_owned(),
        Some(command) => format!("valid. Before the first start, format the log directories: {command}"),
    };
    format!("{warnings}{file}: {verdict}")
}

pub fn given(file: Option<&PathBuf>, overrides: &Overrides) -> Result<ConfigurationValues, String> {
    let given = match file {
        Some(path) => {
            let bytes =
                std::fs::read(path).map_err(|error| format!("{}: {error}", shown(path, overrides)))?;
            ConfigurationValues::file(path, &bytes).map_err(|error| error.to_string())?
        }
        None => ConfigurationValues::standard(&data_folder()),
    };
    with_overrides(given, overrides, overrides.data.as_deref())
}

fn given_in_container() -> Result<ConfigurationValues, String> {
    environment_variables()
        .and_then(|variables| ConfigurationValues::of_container(Path::new("/"), variables))
        .map_err(|error| error.to_string())
}

fn given_for_temporary(temporary: &Temporary, overrides: &Overrides) -> Result<ConfigurationValues, String> {
    if overrides.values.iter().any(|text| text.trim_start().starts_with("log.dirs")) {
        return Err("--temporary chooses log.dirs itself. TMPDIR says where".to_owned());
    }
    let mut given = ConfigurationValues::standard(temporary.directory());
    for setting in Temporary::settings(overrides.schema_registry, overrides.connect) {
        given.add_override(setting).map_err(|error| error.to_string())?;
    }
    // As with --data, KAFKA_LOG_DIRS must not lead a test to real data.
    let given = with_overrides(given, overrides, Some(&temporary.directory().to_string_lossy()))?;
    if given.values().get("metadata.log.dir").is_some_and(|directory| !directory.is_empty()) {
        return Err("--temporary keeps all data in its own directory. Remove metadata.log.dir or KAFKA_METADATA_LOG_DIR".to_owned());
    }
    Ok(given)
}

fn with_overrides(
    mut given: ConfigurationValues,
    overrides: &Overrides,
    data: Option<&str>,
) -> Result<ConfigurationValues, String> {
    given.add_environment(environment_variables().map_err(|error| error.to_string())?);
    for text in &overrides.values {
        given.add_override(text).map_err(|error| error.to_string())?;
    }
    let key = schema_registry::LISTENER;
    if overrides.schema_registry && given.values().get(key).is_none_or(String::is_empty) {
        given.add_override(&format!("{key}={AUTO}")).map_err(|error| error.to_string())?;
    }
    if overrides.connect {
        given.add_override(&format!("{}=true", crate::connect::ENABLE)).map_err(|error| error.to_string())?;
    }
    if overrides.single_node {
        given.make_single_node().map_err(|error| error.to_string())?;
    }
    if let Some(folder) = data {
        given.set_data(folder).map_err(|error| error.to_string())?;
    }
    given.resolve().map_err(|error| error.to_string())?;
    given.add_default_directory();
    if let Some(port) = overrides.port {
        given.set_port(port).map_err(|error| error.to_string())?;
    }
    Ok(given)
}

/// The name of a file that cannot be read. It may be a setting without its `--override`, or a secret that a space has
/// separated from its key.
fn shown(path: &Path, overrides: &Overrides) -> String {
    let name = path.display().to_string();
    let lacks_value =
        |text: &String| suggests_secret(text) && text.split_once('=').is_none_or(|(_, it)| it.is_empty());
    if overrides.values.iter().any(lacks_value) {
        return "the argument after an --override without a value".to_owned();
    }
    if name.contains('=') && suggests_secret(&name) { without_value(&name) } else { name }
}

pub fn fail(message: &str) -> ExitCode {
    server::output::STDERR.print(format!("barnabas: {message}\n").as_bytes());
    ExitCode::FAILURE
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_file_may_need_a_command_first() {
        let mut startable = Startable::default();
        assert_eq!(describe("f", &startable), "f: valid, a node can start with this file");
        startable.warnings.push("log directory /b cannot be used".to_owned());
        startable.command = Some("kafka-storage format".to_owned());
        let expected = "warning: log directory /b cannot be used\n\
                        f: valid. Before the first start, format the log directories: kafka-storage format";
        assert_eq!(describe("f", &startable), expected);
    }
}
