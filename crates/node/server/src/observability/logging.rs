//! Diagnostic logging to standard error. By default, only warnings, errors and the events of activity are written.

use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::sync::{Mutex, OnceLock, PoisonError};

use actor::event::{ActorId, Level};
use actor::loggers::{Levels, ROOT};
use tracing_subscriber::EnvFilter;

use super::output::{self, STDERR};

/// The log filter to use if `BARNABAS_LOG` is not set.
const DEFAULT: &str = "warn,server::activity=info";
/// These log only if a directive names them. Any client can make rustls warn, and the others quote URLs, headers and data.
const SILENT_LIBRARIES: &str = "rustls=off,ureq=off,rumqttc=off,object_store::client=off";

/// Maps Kafka's logger names to the loggers of the corresponding parts of Barnabas.
const TARGETS: &[(&str, &str)] = &[
    ("kafka", "server"),
    ("kafka.activity", "server::activity"),
    ("kafka.authorizer.logger", "server::authorizer"),
    ("kafka.network", "server::runtime::reactor"),
    ("kafka.server", "server::runtime::broker"),
    ("org.apache.kafka.controller", "server::runtime::quorum"),
    (
        "org.apache.kafka.server.quota.ClientQuotaManager$ThrottledChannelReaper",
        "server::runtime::reactor::throttling",
    ),
];

/// The function that replaces the current filter. `start` sets it.
static RELOAD: OnceLock<Box<dyn Fn(EnvFilter) + Send + Sync>> = OnceLock::new();

/// The directives of the node, if they have changed since the start, and those of a Connect worker, which take precedence.
static DIRECTIVES: Mutex<(Option<String>, String)> = Mutex::new((None, String::new()));

type Watcher = Box<dyn Fn(&str) + Send>;

static WATCHERS: Mutex<Vec<Watcher>> = Mutex::new(Vec::new());

/// Starts logging. `BARNABAS_LOG` sets the filter (`info`, `debug`, `server=debug`). `BARNABAS_LOG_FORMAT=json`
/// writes one JSON object a line.
pub fn start() {
    output::never_block();
    // Turn off `log_internal_errors`, so that a failure to write a log line cannot cause a panic.
    let lines = tracing_subscriber::fmt()
        .with_writer(|| &STDERR)
        .with_target(false)
        .log_internal_errors(false)
        .with_env_filter(env_filter(&initial_directives()));
    macro_rules! start {
        ($lines:expr) => {{
            let lines = $lines.with_filter_reloading();
            let handle = lines.reload_handle();
            if lines.try_init().is_ok() {
                let _ = RELOAD.set(Box::new(move |filter| drop(handle.reload(filter))));
            }
        }};
    }
    // If a test or an embedding program has already initialized logging, its setup is left unchanged.
    match std::env::var("BARNABAS_LOG_FORMAT").as_deref() {
        Ok("json") => start!(lines.json()),
        _ => start!(lines.with_ansi(std::io::stderr().is_terminal())),
    }
    if let Ok(text) = std::env::var("BARNABAS_LOG")
        && let Err(error) = EnvFilter::try_new(&text)
    {
        tracing::warn!("BARNABAS_LOG={text} is ignored: {error}");
    }
}

/// Changes the log levels at runtime. Each level applies to the named logger and its descendants.
pub fn set_levels(levels: &Levels) {
    set_node_directives(&filter_of(levels));
}

/// The directives of the node, if they have changed since the start.
pub fn node_directives() -> Option<String> {
    DIRECTIVES.lock().unwrap_or_else(PoisonError::into_inner).0.clone()
}

pub fn set_node_directives(directives: &str) {
    reload(|(own, _)| *own = Some(directives.to_owned()));
    for watcher in WATCHERS.lock().unwrap_or_else(PoisonError::into_inner).iter() {
        watcher(directives);
    }
}

/// Calls `watcher` after each change of the node's directives. It runs on an actor's thread, and must not block.
pub fn watch_node_directives(watcher: impl Fn(&str) + Send + 'static) {
    WATCHERS.lock().unwrap_or_else(PoisonError::into_inner).push(Box::new(watcher));
}

/// Replaces the directives that take precedence over the node's own levels, such as `connect=debug,client=info`.
pub fn set_further_directives(directives: &str) {
    reload(|(_, further)| directives.clone_into(further));
}

fn reload(change: impl FnOnce(&mut (Option<String>, String))) {
    let mut directives = DIRECTIVES.lock().unwrap_or_else(PoisonError::into_inner);
    change(&mut directives);
    let own = directives.0.clone().unwrap_or_else(|| filter_of(&initial_levels()));
    if let Some(reload) = RELOAD.get() {
        reload(env_filter(&format!("{own},{}", directives.1)));
    }
}

pub fn env_filter(directives: &str) -> EnvFilter {
    EnvFilter::new(format!("{SILENT_LIBRARIES},{directives}").trim_end_matches(','))
}

fn initial_directives() -> String {
    let chosen = std::env::var("BARNABAS_LOG").ok().filter(|text| EnvFilter::try_new(text).is_ok());
    chosen.unwrap_or_else(|| DEFAULT.to_owned())
}

/// Converts the levels to directives of `EnvFilter`.
pub fn filter_of(levels: &Levels) -> String {
    let target = |name: &str| TARGETS.iter().find(|(known, _)| *known == name).map(|(_, target)| *target);
    let directives = levels.iter().map(|(name, level)| {
        // Barnabas has no level above ERROR, so FATAL turns a logger off.
        let level = if level == "FATAL" { "off" } else { level };
        match name {
            ROOT => level.to_lowercase(),
            name => format!("{}={}", target(name).unwrap_or(name), level.to_lowercase()),
        }
    });
    directives.collect::<Vec<_>>().join(",")
}

/// Makes a panic in any thread abort the process. Otherwise the node would keep running
/// with a shard that no longer serves requests. Only the threads of the object store survive: their call fails.
pub fn abort_on_panic() {
    let print_panic = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print_panic(panic);
        if crate::disks::remote_store::is_store_thread() {
            return;
        }
        STDERR.print(b"barnabas: this is a bug in Barnabas. The process exits now, and the next start recovers the logs\n");
        output::flush();
        std::process::abort();
    }));
}

/// The log levels that `start` has set: the level of `root`, and the level of each logger that overrides it.
pub fn initial_levels() -> Levels {
    levels(&initial_directives())
}

fn levels(filter: &str) -> Levels {
    let mut levels = BTreeMap::from([(ROOT.to_owned(), "OFF")]);
    for directive in filter.split(',').map(str::trim).filter(|directive| !directive.is_empty()) {
        let (name, level) = match directive.split_once('=') {
            Some((name, level)) => (name, level),
            None if level_name(directive).is_some() => (ROOT, directive),
            None => (directive, "trace"),
        };
        let known = TARGETS.iter().find(|(_, target)| *target == name).map(|(known, _)| *known);
        if let Some(level) = level_name(level) {
            levels.insert(known.unwrap_or(name).to_owned(), level);
        }
    }
    levels.into_iter().collect()
}

/// Maps a `tracing` level name to Kafka's name for that log level.
fn level_name(text: &str) -> Option<&'static str> {
    let names = [
        ("error", "ERROR"),
        ("warn", "WARN"),
        ("info", "INFO"),
        ("debug", "DEBUG"),
        ("trace", "TRACE"),
        ("off", "OFF"),
    ];
    names.into_iter().find(|(name, _)| text.eq_ignore_ascii_case(name)).map(|(_, level)| level)
}

/// Writes a log line of an actor.
pub fn write(of: ActorId, level: Level, text: &str) {
    macro_rules! write {
        ($target:literal) => {
            match level {
                Level::Debug => tracing::debug!(target: $target, "{text}"),
                Level::Info => tracing::info!(target: $target, "{text}"),
                Level::Warning => tracing::warn!(target: $target, "{text}"),
                Level::Error => tracing::error!(target: $target, "{text}"),
            }
        };
    }
    match of {
        ActorId::Quorum => write!("server::runtime::quorum"),
        ActorId::Shard(_) => write!("server::runtime::broker"),
    }
}

/// Writes a line about what a client or retention has done.
pub fn write_activity(text: &str) {
    tracing::info!(target: "server::activity", "{text}");
}

/// Writes a line about a request that the authorizer has refused.
pub fn write_refusal(text: &str) {
    tracing::warn!(target: "server::authorizer", "{text}");
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use actor::event::ShardId;

    use super::*;

    #[test]
    fn kafkas_loggers_select_the_lines_of_the_actors() {
        for (logger, expected) in [
            ("kafka", "shard\nquorum\nrefusal\n"),
            ("kafka.server", "shard\n"),
            ("org.apache.kafka.controller", "quorum\n"),
            ("kafka.authorizer.logger", "refusal\n"),
            ("kafka.network", ""),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let filter = env_filter(&filter_of(&Levels::from_iter([(logger.to_owned(), "WARN")])));
            let log = tracing_subscriber::fmt().with_writer(Arc::new(file.reopen().unwrap()));
            let log = log.without_time().with_level(false).with_target(false).with_env_filter(filter);
            tracing::subscriber::with_default(log.finish(), || {
                write(ActorId::Shard(ShardId(0)), Level::Warning, "shard");
                write(ActorId::Quorum, Level::Warning, "quorum");
                write_refusal("refusal");
            });
            assert_eq!(fs::read_to_string(file.path()).unwrap(), expected, "{logger}");
        }
    }

    #[test]
    fn the_default_adds_only_activity_to_the_warnings() {
        let after_a_change = filter_of(&levels(DEFAULT));
        for (directives, expected) in [(DEFAULT, "activity\n"), (&after_a_change, "activity\n"), ("warn", "")]
        {
            let file = tempfile::NamedTempFile::new().unwrap();
            let log = tracing_subscriber::fmt().with_writer(Arc::new(file.reopen().unwrap()));
            let log = log
                .without_time()
                .with_level(false)
                .with_target(false)
                .with_env_filter(env_filter(directives));
            tracing::subscriber::with_default(log.finish(), || {
                write(ActorId::Shard(ShardId(0)), Level::Info, "shard");
                write_activity("activity");
            });
            assert_eq!(fs::read_to_string(file.path()).unwrap(), expected, "{directives}");
        }
    }

    #[test]
    fn filters_are_converted_to_levels_and_back() {
        for (filter, expected, same) in [
            ("warn", vec![("root", "WARN")], "warn"),
            ("Info,server=debug", vec![("kafka", "DEBUG"), ("root", "INFO")], "server=debug,info"),
            (
                "server::runtime::reactor",
                vec![("kafka.network", "TRACE"), ("root", "OFF")],
                "server::runtime::reactor=trace,off",
            ),
            ("other=error", vec![("other", "ERROR"), ("root", "OFF")], "other=error,off"),
            ("", vec![("root", "OFF")], "off"),
        ] {
            let found = levels(filter);
            assert_eq!(filter_of(&found), same);
            assert_eq!(found.iter().collect::<Vec<_>>(), expected, "{filter}");
        }
    }
}
