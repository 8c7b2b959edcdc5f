//! Parses command lines in the style of joptsimple, which most of Kafka's tools use: `--name value`, `--name=value` or
//! `-name value`. Abbreviated option names are not supported. Repeating an option adds another value, non-option
//! arguments get a warning, and `--` ends the options.

mod help;
mod parse;
mod unused;

use std::process::ExitCode;

pub use help::{syntax as option_syntax, text as help_text};
pub use parse::{Parsed, cannot_parse};

use crate::{ToolExit, output::say};

/// The definition of a tool's command line.
pub struct CommandLine {
    /// The tool's name without `kafka-`.
    pub name: &'static str,
    /// What the tool does, in one sentence.
    pub about: &'static str,
    pub options: &'static [OptionDefinition],
    /// Arguments of example calls, which the help shows at its end.
    pub examples: &'static [&'static str],
}

/// One option. `--help` and `--version` exist for every tool.
#[derive(Clone, Copy, Debug)]
pub struct OptionDefinition {
    pub name: &'static str,
    pub argument: Argument,
    pub about: &'static str,
    pub default: Option<&'static str>,
    /// Whether the parser refuses a command line without this option.
    pub required: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Argument {
    None,
    /// The option requires an argument. The string is the argument's name in the help.
    Required(&'static str, Kind),
    Optional(&'static str, Kind),
}

/// The type that an argument must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Text,
    Integer,
    Long,
}

/// An option without an argument.
pub const fn flag(name: &'static str, about: &'static str) -> OptionDefinition {
    OptionDefinition { name, argument: Argument::None, about, default: None, required: false }
}

pub const fn text(name: &'static str, argument: &'static str, about: &'static str) -> OptionDefinition {
    OptionDefinition {
        name,
        argument: Argument::Required(argument, Kind::Text),
        about,
        default: None,
        required: false,
    }
}

pub const fn integer(name: &'static str, argument: &'static str, about: &'static str) -> OptionDefinition {
    OptionDefinition {
        name,
        argument: Argument::Required(argument, Kind::Integer),
        about,
        default: None,
        required: false,
    }
}

pub const fn long(name: &'static str, argument: &'static str, about: &'static str) -> OptionDefinition {
    OptionDefinition {
        name,
        argument: Argument::Required(argument, Kind::Long),
        about,
        default: None,
        required: false,
    }
}

/// Joins two lists of options. `N` is the sum of their lengths.
pub const fn joined<const N: usize>(
    first: &[OptionDefinition],
    second: &[OptionDefinition],
) -> [OptionDefinition; N] {
    let mut all = [flag("", ""); N];
    let (head, tail) = all.split_at_mut(first.len());
    head.copy_from_slice(first);
    tail.copy_from_slice(second);
    all
}

impl OptionDefinition {
    pub const fn default_value(mut self, default: &'static str) -> OptionDefinition {
        self.default = Some(default);
        self
    }

    pub const fn required(mut self) -> OptionDefinition {
        self.required = true;
        self
    }

    /// Makes the option's argument optional.
    pub const fn optional(mut self) -> OptionDefinition {
        if let Argument::Required(name, kind) = self.argument {
            self.argument = Argument::Optional(name, kind);
        }
        self
    }
}

/// Parses the command line, answers `--help` and `--version`, runs the tool and prints its error.
pub fn main(
    line: &CommandLine,
    arguments: Vec<String>,
    run: fn(&Parsed) -> Result<(), ToolExit>,
) -> ExitCode {
    let outcome = Parsed::parse(line.options, &arguments).and_then(|parsed| {
        if arguments.is_empty() || parsed.has("help") {
            return Err(ToolExit::usage(line.about));
        }
        if parsed.has("version") {
            say!("{}", VERSION);
            return Ok(());
        }
        parsed.check_required(line.options)?;
        parsed.warn_of_unused();
        run(&parsed)
    });
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(stop) => stop.report(|| help::text(line)),
    }
}

/// The output of `--version`. Scripts expect a Kafka version here, so this is the Kafka version that these tools match.
pub const VERSION: &str = "4.3.1";
