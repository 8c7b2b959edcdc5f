//! The `main` of a program that runs a worker with plugins of its own.

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::OnceLock;

use connect_api::Plugins;
use tracing_subscriber::EnvFilter;

use crate::{Mode, NewConnector, Options, Plan, read_properties};

const USAGE: &str =
    "Runs a worker of Kafka Connect. It is distributed if its properties have config.storage.topic.

Arguments: WORKER.properties [CONNECTOR.properties or .json]...";

/// As in a node's log, these log only if a directive names them. They can quote secrets.
const SILENT_LIBRARIES: &str =
    "rustls=off,ureq=off,rumqttc=off,object_store::client=off,amqprs=off,tokio_postgres=off";

type Reload = Box<dyn Fn(&str) + Send + Sync>;

/// Adds directives to the log's first ones. Unset if the program has started a log of its own.
static RELOAD: OnceLock<Reload> = OnceLock::new();

/// Runs a worker with the files that the command line names, until SIGINT or SIGTERM. `add` gets the built-in plugins and
/// adds the program's own.
pub fn main(add: impl FnOnce(&mut Plugins)) -> ExitCode {
    let mut plugins = crate::built_in_plugins();
    add(&mut plugins);
    let files: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    if files.iter().any(|word| word.as_os_str() == "--help" || word.as_os_str() == "-h") {
        println!("{USAGE}");
        return ExitCode::SUCCESS;
    }
    run(plugins, &files)
        .inspect_err(|error| eprintln!("{error}"))
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn run(plugins: Plugins, files: &[PathBuf]) -> Result<(), String> {
    let (worker, connectors) = files.split_first().ok_or(USAGE)?;
    let properties = read_properties(worker)?;
    let mode =
        if properties.contains_key("config.storage.topic") { Mode::Distributed } else { Mode::Standalone };
    let connectors = connectors.iter().map(|path| NewConnector::read(path)).collect::<Result<_, _>>()?;
    start_logging();
    let mut plan = Plan::worker(Options {
        mode,
        properties,
        plugins,
        connectors,
        node_callers: None,
        node: Default::default(),
    })?;
    plan.set_log_directives =
        Some(|directives| RELOAD.get().into_iter().for_each(|reload| reload(directives)));
    plan.run()
}

fn start_logging() {
    let first = format!("{SILENT_LIBRARIES},{}", std::env::var("BARNABAS_LOG").as_deref().unwrap_or("warn"));
    let lines = tracing_subscriber::fmt().with_writer(std::io::stderr).with_target(false).with_ansi(false);
    let lines =
        lines.log_internal_errors(false).with_env_filter(EnvFilter::new(&first)).with_filter_reloading();
    let handle = lines.reload_handle();
    if lines.try_init().is_ok() {
        let _ =
            RELOAD.set(Box::new(move |more| drop(handle.reload(EnvFilter::new(format!("{first},{more}"))))));
    }
}
