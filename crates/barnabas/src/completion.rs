//! `barnabas completion bash|zsh|fish`: prints the script with which a shell completes the commands.

use std::ffi::OsString;
use std::process::ExitCode;

use tools::completion::{Command, script};

const HELP: &str = "\
Prints a script that lets a shell complete the commands of barnabas and their options.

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
        [shell] => match script(shell, &own()) {
            Some(text) => {
                print!("{text}");
                ExitCode::SUCCESS
            }
            None => refuse(&format!("unsupported shell '{shell}': choose bash, zsh or fish")),
        },
        _ => refuse("name one shell: bash, zsh or fish"),
    }
}

fn refuse(text: &str) -> ExitCode {
    eprintln!("barnabas completion: {text}");
    ExitCode::from(2)
}

/// The commands that are not tools of Kafka.
fn own() -> [Command; 10] {
    [
        Command::new("server", &[], &["--daemon", "--help", "--override"]),
        Command::new("check-config", &[], &["--help", "--override"]),
        Command::new("server-stop", &[], &["--help", "--node-id", "--process-role"]),
        Command::new(
            "storage",
            &["feature-dependencies", "format", "info", "random-uuid", "version-mapping"],
            &[
                "--cluster-id",
                "--config",
                "--feature",
                "--help",
                "--ignore-formatted",
                "--release-version",
                "--standalone",
            ],
        ),
        Command::new(
            "cluster",
            &["start", "status", "stop"],
            &["--bootstrap-server", "--folder", "--json", "--node", "--nodes", "--port", "--watch"],
        ),
        Command::new("completion", &["bash", "fish", "zsh"], &["--help"]),
        Command::new("container", &[], &["--help"]),
        Command::new("links", &[], &["--force", "--help"]),
        Command::new("version", &[], &[]),
        Command::new("help", &[], &[]),
    ]
}
