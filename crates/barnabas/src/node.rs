//! `barnabas server`, which runs a node, and `barnabas check-config`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use server::configuration::ConfigurationValues;
use server::process::ProcessEnd;
use server::start_check::{self, Startable};

/// Starts a node in the foreground. Ctrl-C, SIGTERM or SIGHUP shuts it down cleanly.
#[derive(Parser)]
#[command(after_help = "Examples:
  barnabas server
  barnabas server --override listeners=PLAINTEXT://127.0.0.1:19092
  barnabas server config/server.properties
  barnabas server config/server.properties --override log.dirs=/data --override num.partitions=3

Environment: KAFKA_LOG_DIRS sets log.dirs, BARNABAS_SHARDS sets barnabas.shards, and so on. BARNABAS_LOG=info logs more.")]
struct Start {
    /// A properties file, as for Kafka. Without one, a single node starts on 127.0.0.1:9092
    file: Option<PathBuf>,
    /// Overrides a value of the file; can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// Run in the background, with the output in $LOG_DIR/kafkaServer.out
    #[arg(long)]
    daemon: bool,
}

/// Checks a properties file for errors and unknown names. Exit code 1 if a node would not start with it.
#[derive(Parser)]
#[command(after_help = "Examples:
  barnabas check-config config/server.properties
  barnabas check-config config/server.properties --override num.partitions=3")]
struct Check {
    /// The properties file
    file: PathBuf,
    /// Overrides a value of the file; can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
}

pub fn start(arguments: Vec<OsString>) -> ExitCode {
    // Kafka's script accepts -daemon with one dash, and clap does not.
    let arguments =
        arguments.into_iter().map(|word| if word == "-daemon" { "--daemon".into() } else { word });
    let Start { file, overrides, daemon } = Start::parse_from(arguments);
    if daemon {
        let again: Vec<OsString> = file
            .iter()
            .map(|file| file.clone().into_os_string())
            .chain(overrides.iter().flat_map(|text| ["--override".into(), OsString::from(text)]))
            .collect();
        return match crate::daemon::start(&again) {
            Ok(_) => ExitCode::SUCCESS,
            Err(error) => fail(&error.to_string()),
        };
    }
    let given = match given(file.as_ref(), &overrides) {
        Ok(given) => given,
        Err(message) => return fail(&message),
    };
    exit_code(server::node::run(&given))
}

/// Returns the exit code for the end of a node, and prints the reason of a failure.
pub fn exit_code(end: anyhow::Result<ProcessEnd>) -> ExitCode {
    match end {
        Ok(ProcessEnd::Stopped) => ExitCode::SUCCESS,
        Ok(ProcessEnd::Failed(reason)) => fail(&reason),
        Err(error) => fail(&format!("{error:#}")),
    }
}

pub fn check_config(arguments: Vec<OsString>) -> ExitCode {
    let Check { file, overrides } = Check::parse_from(arguments);
    let given = match given(Some(&file), &overrides) {
        Ok(given) => given,
        Err(message) => return fail(&message),
    };
    for warning in given.warnings() {
        println!("warning: {warning}");
    }
    let name = file.display().to_string();
    let checked = given.check().map_err(|error| error.to_string()).and_then(|config| {
        start_check::check(&config, &name)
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

/// The text to print for a file with which a node can start.
fn describe(file: &str, startable: &Startable) -> String {
    let warnings: String = startable.warnings.iter().map(|text| format!("warning: {text}\n")).collect();
    let verdict = match &startable.command {
        None => "valid, a node can start with this file".to_owned(),
        Some(command) => format!("valid. Before the first start, format the log directories: {command}"),
    };
    format!("{warnings}{file}: {verdict}")
}

fn given(file: Option<&PathBuf>, overrides: &[String]) -> Result<ConfigurationValues, String> {
    let mut given = match file {
        Some(path) => {
            let bytes = std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
            ConfigurationValues::file(path, &bytes).map_err(|error| error.to_string())?
        }
        None => ConfigurationValues::standard(&data_folder()),
    };
    given.add_environment(std::env::vars());
    for text in overrides {
        given.add_override(text).map_err(|error| error.to_string())?;
    }
    given.resolve().map_err(|error| error.to_string())?;
    Ok(given)
}

/// The default folder for data: `$XDG_DATA_HOME/barnabas`, or else `~/.local/share/barnabas`, or else `barnabas-data`
/// in the current directory.
fn data_folder() -> PathBuf {
    let folder = |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let home = folder("HOME").map(|home| home.join(".local/share"));
    let data = folder("XDG_DATA_HOME").or(home);
    data.map_or_else(|| PathBuf::from("barnabas-data"), |data| data.join("barnabas"))
}

pub fn fail(message: &str) -> ExitCode {
    eprintln!("barnabas: {message}");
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
