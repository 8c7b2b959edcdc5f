//! `barnabas completion bash|zsh|fish`: prints a shell completion script.

use std::ffi::OsString;
use std::process::ExitCode;

use tools::completion::{Command, candidates, script};

use crate::{arguments, cluster, node, stop, storage};

const SHELLS: [&str; 3] = ["bash", "fish", "zsh"];

const HELP: &str = "\
Prints a script that lets a shell complete commands, options and their values. The names of topics and groups come
from the --bootstrap-server on the command line, or else from $BARNABAS_COMMAND_CONFIG or localhost:9092.

Usage: barnabas completion bash|zsh|fish

Examples:
  barnabas completion bash > ~/.local/share/bash-completion/completions/barnabas
  barnabas completion zsh > ~/.zfunc/_barnabas
  barnabas completion fish > ~/.config/fish/completions/barnabas.fish
";

pub fn run(arguments: &[OsString]) -> ExitCode {
    let words: Vec<String> = arguments.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    match words.as_slice() {
        [word] if word == "-h" || word == "--help" => {
            print!("{HELP}");
            ExitCode::SUCCESS
        }
        // The completion scripts run `barnabas completion -- WORDS...` with the words up to the cursor. Print the
        // candidates.
        [separator, line @ ..] if separator == "--" => {
            candidates(line, &own()).iter().for_each(|word| println!("{word}"));
            ExitCode::SUCCESS
        }
        [shell] => match script(shell) {
            Some(text) => {
                print!("{text}");
                ExitCode::SUCCESS
            }
            None => refuse(&format!("unsupported shell '{shell}' {}", tools::spelling::hint(shell, SHELLS))),
        },
        _ => refuse("name one shell: bash, zsh or fish"),
    }
}

fn refuse(text: &str) -> ExitCode {
    eprintln!("barnabas completion: {text}");
    ExitCode::from(2)
}

/// The subcommands and flags of a command that clap parses.
pub fn of_clap<T: clap::CommandFactory>(name: &str) -> Command {
    let root = T::command();
    Command {
        name: name.to_owned(),
        subcommands: root.get_subcommands().map(|command| command.get_name().to_owned()).collect(),
        options: root.get_subcommands().chain([&root]).flat_map(arguments::flags).collect(),
    }
}

/// The commands that are specific to Barnabas, as opposed to the Kafka tools.
pub fn own() -> Vec<Command> {
    let mut commands = vec![
        of_clap::<node::Start>("server"),
        of_clap::<node::Start>("server-start"),
        of_clap::<node::Check>("check-config"),
        of_clap::<stop::Arguments>("server-stop"),
        of_clap::<cluster::Arguments>("cluster"),
        of_clap::<crate::console::Arguments>("console"),
        of_clap::<crate::schema_registry::Arguments>("schema-registry"),
        of_clap::<crate::recover_quorum::Arguments>("recover-quorum"),
        of_clap::<crate::backup::commands::Arguments>("backup"),
        of_clap::<crate::backup::restore::Arguments>("restore"),
        of_clap::<crate::secure::Arguments>("secure"),
        of_clap::<crate::streams_demo::Arguments>("streams-demo"),
        Command::new("storage", &storage::COMMANDS, &storage::flags()),
        Command::new("run-class", &[], &["--help"]),
        Command::new("completion", &SHELLS, &["--help"]),
        Command::new("container", &[], &["--config", "--write-config", "--help"]),
        of_clap::<crate::links::Arguments>("links"),
        Command::new("version", &[], &[]),
        Command::new("help", &[], &[]),
    ];
    commands.extend(crate::connect::completions());
    commands
}
