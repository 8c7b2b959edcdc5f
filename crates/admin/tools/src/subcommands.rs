//! Tools whose command line has a subcommand, at any position: `kafka-cluster cluster-id …`.

use std::process::ExitCode;

use client::{ClientKind, Cluster};

use crate::argparse::{self, ArgumentLine, Arguments};
use crate::{ToolExit, connecting};

/// A subcommand with its arguments and its function.
pub struct Subcommand {
    pub name: &'static str,
    pub line: &'static ArgumentLine,
    pub run: fn(&Arguments) -> Result<(), ToolExit>,
}

pub fn main(program: &str, commands: &[Subcommand], mut arguments: Vec<String>) -> ExitCode {
    let names: Vec<&str> = commands.iter().map(|command| command.name).collect();
    let found = arguments.iter().enumerate().find_map(|(index, argument)| {
        Some((index, commands.iter().find(|command| command.name == argument)?))
    });
    let Some((index, command)) = found else {
        let usage = format!("usage: {program} [-h] {{{}}} ...", names.join(","));
        if arguments.iter().any(|argument| argument == "-h" || argument == "--help") {
            println!("{}", help(&usage, commands));
            return ExitCode::SUCCESS;
        }
        // The error names the first argument that is neither an option nor the value of an option.
        let stray = arguments.iter().enumerate().find(|(index, argument)| {
            let previous = index.checked_sub(1).and_then(|before| arguments.get(before));
            !argument.starts_with('-') && previous.is_none_or(|before| !before.starts_with('-'))
        });
        return match stray {
            Some((_, word)) => argparse::error_line(program, &crate::spelling::invalid_choice(word, &names)),
            None => argparse::usage_error(program, &usage, "too few arguments"),
        };
    };
    arguments.remove(index);
    argparse::parse_and_run(command.line, &arguments, command.run)
}

/// The usage, all subcommands with their descriptions, and examples.
fn help(usage: &str, commands: &[Subcommand]) -> String {
    let width = commands.iter().map(|command| command.name.len()).max().unwrap_or(0);
    let mut out = format!("{usage}\n\n");
    for command in commands {
        out.push_str(&format!("  {:width$}  {}\n", command.name, command.line.about));
    }
    out.push_str("\nEach subcommand has its own --help.\n\nexamples:");
    for command in commands {
        for example in command.line.examples {
            out.push_str(&format!("\n  {} {example}", command.line.program));
        }
    }
    out
}

pub const SERVER: argparse::Argument =
    argparse::value("--bootstrap-server", "host:port", "The brokers to connect to.");
pub const CONTROLLER: argparse::Argument = argparse::value(
    "--bootstrap-controller",
    "host:port",
    "The controllers to connect to, instead of brokers.",
);
pub const CONFIG: argparse::Argument =
    argparse::value("--command-config", "file", "Properties of the client.");

/// A client for the cluster given by --bootstrap-server or --bootstrap-controller.
pub fn cluster(arguments: &Arguments) -> Result<Cluster, ToolExit> {
    arguments.exclusive(&["--bootstrap-server", "--bootstrap-controller"], true)?;
    let mut properties =
        connecting::command_config(arguments.value("--command-config").or(arguments.value("--config")))?;
    connecting::check(ClientKind::Admin, &properties)?;
    for (argument, key) in
        [("--bootstrap-server", "bootstrap.servers"), ("--bootstrap-controller", "bootstrap.controllers")]
    {
        if let Some(servers) = arguments.value(argument) {
            properties.insert(key.to_owned(), servers.to_owned());
        }
    }
    Ok(connecting::admin_cluster(&properties)?)
}
