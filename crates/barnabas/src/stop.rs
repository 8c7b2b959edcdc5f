//! `kafka-server-stop`: shuts down the nodes on this machine cleanly.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use rustix::process::{Pid, Signal, kill_process};

/// Shuts down the nodes on this machine. Each one flushes its logs before it exits.
#[derive(Parser)]
#[command(
    name = "kafka-server-stop.sh",
    after_help = "Examples:
  kafka-server-stop.sh
  kafka-server-stop.sh --node-id 1"
)]
pub struct Arguments {
    /// Only nodes whose properties file has this node.id
    #[arg(long, value_name = "ID")]
    node_id: Option<i32>,
    /// Only nodes whose properties file has this role: broker or controller
    #[arg(long, value_name = "ROLE")]
    process_role: Option<String>,
}

pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let arguments: Arguments = crate::arguments::parse(arguments);
    let selected = nodes().into_iter().filter(|(pid, line)| is_selected(*pid, line, &arguments));
    let nodes: Vec<i32> = selected.map(|(pid, _)| pid).collect();
    if nodes.is_empty() {
        eprintln!("No node to stop is running on this machine");
        return ExitCode::FAILURE;
    }
    for pid in nodes {
        if let Some(pid) = Pid::from_raw(pid)
            && let Err(error) = kill_process(pid, Signal::TERM)
        {
            eprintln!("Cannot stop process {pid:?}: {error}");
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

fn is_selected(pid: i32, line: &[String], arguments: &Arguments) -> bool {
    if arguments.node_id.is_none() && arguments.process_role.is_none() {
        return true;
    }
    let file = line.iter().skip(1).find(|word| word.ends_with(".properties"));
    // Resolve a relative path against the node's working directory, not against the working directory of this process.
    let folder = format!("/proc/{pid}/cwd");
    let bytes = file.and_then(|file| std::fs::read(Path::new(&folder).join(file)).ok()).unwrap_or_default();
    let entries = text::properties::parse(&bytes).unwrap_or_default();
    let value =
        |key: &str| entries.iter().rev().find(|entry| entry.key == key).map(|entry| entry.value.trim());
    let id = arguments.node_id.is_none_or(|id| value("node.id") == Some(&id.to_string()));
    let role = arguments.process_role.as_deref();
    id && role.is_none_or(|role| {
        value("process.roles").is_some_and(|roles| roles.split(',').any(|r| r.trim() == role))
    })
}

/// The process ids and command lines of all processes that run a node of this program, except this process.
fn nodes() -> Vec<(i32, Vec<String>)> {
    let own = std::process::id();
    let Ok(processes) = std::fs::read_dir("/proc") else { return Vec::new() };
    let ids = processes.flatten().filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    ids.filter(|pid| *pid != own)
        .filter_map(|pid| {
            let line = std::fs::read(format!("/proc/{pid}/cmdline")).ok()?;
            let words: Vec<String> =
                line.split(|b| *b == 0).map(|word| String::from_utf8_lossy(word).into_owned()).collect();
            is_node(&words).then_some((pid as i32, words))
        })
        .collect()
}

fn is_node(words: &[String]) -> bool {
    let Some(program) = words.first().and_then(|word| word.rsplit('/').next()) else { return false };
    let first = words.get(1).map_or("", |word| word.trim_end_matches(".sh"));
    program.starts_with("kafka-server-start")
        || program == "barnabas"
            && matches!(first, "" | "server" | "kafka-server-start" | "server-start" | "container")
        || program == "barnabas" && crate::names::is_server_flag(first)
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn nodes_are_recognized_by_their_command_lines() {
        for (line, expected) in [
            ("/bin/barnabas --port 19092", true),
            ("barnabas kafka-server-start.sh f", true),
            ("barnabas --help", false),
            ("barnabas topics list", false),
            ("other --port 19092", false),
        ] {
            assert_eq!(is_node(&line.split(' ').map(String::from).collect::<Vec<_>>()), expected, "{line}");
        }
    }

    #[test]
    fn properties_file_is_found_from_the_directory_of_the_node() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("node.properties");
        std::fs::write(&file, "node.id=7\nprocess.roles=broker\n").unwrap();
        // Any process with this working directory can stand in for a node. `cat` exits as soon as its stdin is closed.
        let mut node = Command::new("cat").current_dir(folder.path()).stdin(Stdio::piped()).spawn().unwrap();
        let pid = node.id() as i32;
        for (path, options, expected) in [
            ("node.properties", "--node-id 7", true),
            ("node.properties", "--node-id 8", false),
            ("node.properties", "--process-role broker", true),
            ("node.properties", "--process-role controller", false),
            (file.to_str().unwrap(), "--node-id 7", true),
        ] {
            let line = ["barnabas", "server", path].map(String::from);
            let arguments = Arguments::parse_from(format!("server-stop {options}").split(' '));
            assert_eq!(is_selected(pid, &line, &arguments), expected, "{path} {options}");
        }
        drop(node.stdin.take());
        node.wait().unwrap();
    }
}
