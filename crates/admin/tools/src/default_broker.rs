//! The brokers of a command that names none: those of the profile or of the file of client properties, or else
//! `localhost:9092`. What is running never decides that, so a command cannot reach another cluster during a restart.

use std::sync::{Once, OnceLock};

use crate::{connecting, flags};

pub const DEFAULT_SERVER: &str = "localhost:9092";

static LOCAL_CLUSTER_ADVICE: OnceLock<fn() -> Option<String>> = OnceLock::new();

/// The binary owns the files of `barnabas cluster start`, so it says how to reach that cluster if it runs.
pub fn set_local_cluster_advice(advice: fn() -> Option<String>) {
    LOCAL_CLUSTER_ADVICE.get_or_init(|| advice);
}

/// Advice for a command whose brokers do not respond.
pub fn advice(servers: &[String]) -> Option<String> {
    if servers == [DEFAULT_SERVER] { LOCAL_CLUSTER_ADVICE.get()?() } else { None }
}

/// Like `servers`, and warns if the file's brokers are not used.
pub fn for_command(words: &[String]) -> String {
    static WARNED: Once = Once::new();
    let chosen = servers(words);
    let file = flags::value_of(words, "--command-config");
    let of_file = connecting::command_config(file).unwrap_or_default().remove("bootstrap.servers");
    // Released command lines rely on the default here, so a `topics delete` must not begin to reach another cluster.
    if let Some(ignored) = of_file.filter(|servers| *servers != chosen && servers != "127.0.0.1:9092") {
        WARNED.call_once(|| {
            eprintln!(
                "WARN This command uses {chosen}, and not the file's bootstrap.servers. For those, add \
                 --bootstrap-server {ignored}"
            );
        });
    }
    chosen
}

/// The brokers for a command line without --bootstrap-server.
pub fn servers(words: &[String]) -> String {
    let file = flags::value_of(words, "--command-config");
    connecting::configured_servers(file).unwrap_or_else(|| DEFAULT_SERVER.to_owned())
}
