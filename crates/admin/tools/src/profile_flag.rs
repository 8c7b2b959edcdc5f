//! `--profile`, which the parsers of the tools do not know. It is applied and removed before they run.

use crate::flags::{self, Flag};
use crate::{connecting, default_broker, own_command, profiles};

/// The flags that name a file of client properties. kafka-cluster also has `--config`.
const FILE_FLAGS: [&str; 5] =
    ["--command-config", "--config-file", "--admin.config", "--consumer.config", "--producer.config"];

pub fn flag() -> Flag {
    Flag { name: "--profile".to_owned(), takes_value: true, choices: &[] }
}

/// The flags of one of Kafka's tools, with `--profile` if it connects to a cluster.
pub fn with_flags_of(tool: &str, words: &[String]) -> Vec<Flag> {
    let mut all = flags::of_tool(tool, words);
    if servers_flag(&all).is_some() {
        all.push(flag());
    }
    all
}

/// Applies `--profile`, and returns the other words. `flags` are those of the tool.
pub fn take(tool: &str, words: &[String], flags: &[Flag]) -> Result<Vec<String>, String> {
    let is_profile = |word: &str| word == "--profile" || word.starts_with("--profile=");
    let given = flags::without_values(words, flags);
    let Some(&(index, flag)) = given.iter().find(|(_, word)| is_profile(word)) else {
        return Ok(words.to_vec());
    };
    let end = index + if flag == "--profile" { 2 } else { 1 };
    let name = words.get(index..end).and_then(|own| flags::value_of(own, "--profile"));
    profiles::choose(name.ok_or("--profile needs a name")?)?;
    if let Some(other) = file_flag(tool, words) {
        return Err(format!("--profile cannot be used with {other}"));
    }
    Ok([&words[..index], &words[end..]].concat())
}

/// The arguments for one of Kafka's tools: without `--profile`, and with the profile's brokers unless they name others.
/// Without the prefix `kafka-`, a tool has the default brokers of the short forms.
pub fn apply(tool: &str, words: Vec<String>) -> Result<Vec<String>, String> {
    let flags = with_flags_of(tool, &words);
    let Some(servers_flag) = servers_flag(&flags) else { return Ok(words) };
    let rest = take(tool, &words, &flags)?;
    // Without any flag, a tool prints its help, or takes its brokers by position.
    let has_flags = words.iter().any(|word| word.starts_with('-') && word != "-1")
        || !crate::subcommand_names(tool).is_empty();
    let asks_for_help = rest.iter().any(|word| matches!(flag_name(word), Some("help" | "h" | "version")));
    if !has_flags || asks_for_help || rest.iter().any(|word| names_source(word, servers_flag)) {
        return Ok(rest);
    }
    let servers = match file_flag(tool, &rest) {
        None if profiles::current().is_some() => connecting::command_config(None)
            .map_err(crate::ToolExit::into_message)?
            .remove("bootstrap.servers"),
        _ if !own_command::is_running() => None,
        None => Some(default_broker::for_command(&rest)),
        // Some tools read the brokers from their file, so the default must not override those.
        Some(flag) => {
            flags::value_of(&rest, flag).and_then(|file| connecting::configured_servers(Some(file)))
        }
    };
    Ok(servers.map(|servers| format!("{servers_flag}={servers}")).into_iter().chain(rest).collect())
}

/// Only kafka-replica-verification takes its brokers as `--broker-list`.
fn servers_flag(flags: &[Flag]) -> Option<&'static str> {
    ["--bootstrap-server", "--broker-list"]
        .into_iter()
        .find(|name| flags.iter().any(|flag| flag.name == *name))
}

fn file_flag(tool: &str, words: &[String]) -> Option<&'static str> {
    let own: &[&str] = if tool == "cluster" { &["--config", "-c"] } else { &[] };
    let is_given = |flag: &&str| words.iter().any(|word| flag_name(word) == flag_name(flag));
    FILE_FLAGS.iter().chain(own).copied().find(is_given)
}

/// The name of a flag without its value and its dashes, of which Kafka's tools accept one or two.
fn flag_name(word: &str) -> Option<&str> {
    word.strip_prefix('-')?.trim_start_matches('-').split('=').next()
}

/// Whether the word says where to connect, or replaces the cluster by a file. Some tools accept abbreviations.
fn names_source(word: &str, servers_flag: &str) -> bool {
    let name = flag_name(word).unwrap_or_default();
    let is_flag = name.starts_with("bo") || flag_name(servers_flag) == Some(name);
    let is_property = word.contains("bootstrap.servers=") || word.contains("bootstrap.controllers=");
    is_flag || is_property || matches!(name, "b" | "C" | "s" | "snapshot")
}
