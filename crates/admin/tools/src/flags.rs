//! A common representation of a tool's flags, independent of which argument parser the tool uses.

use crate::{ToolArguments, argparse, arguments_of, options};

pub struct Flag {
    /// The name with its dashes.
    pub name: String,
    pub takes_value: bool,
    /// The allowed values, if the parser knows them.
    pub choices: &'static [&'static str],
}

/// The flags of a tool. If `words` contain one of its subcommands, only the flags of that subcommand are returned.
pub fn of_tool(tool: &str, words: &[String]) -> Vec<Flag> {
    let of_option = |option: &options::OptionDefinition| Flag {
        name: format!("--{}", option.name),
        takes_value: option.argument != options::Argument::None,
        choices: &[],
    };
    let of_argument = |argument: &argparse::Argument| Flag {
        name: argument.name.to_owned(),
        takes_value: !argument.value.is_empty(),
        choices: argument.choices,
    };
    match arguments_of(tool) {
        None => Vec::new(),
        Some(ToolArguments::Options(line)) => {
            line.options.iter().chain([&options::flag("version", "")]).map(of_option).collect()
        }
        Some(ToolArguments::Arguments(line)) => line.arguments.iter().map(of_argument).collect(),
        Some(ToolArguments::Subcommands(commands)) => {
            let chosen = commands.iter().find(|command| words.iter().any(|word| word == command.name));
            let commands = chosen.map_or(*commands, std::slice::from_ref);
            commands.iter().flat_map(|command| command.line.arguments).map(of_argument).collect()
        }
    }
}

/// The last value given for `flag` in `words`.
pub fn value_of<'a>(words: &'a [String], flag: &str) -> Option<&'a str> {
    words.iter().enumerate().rev().find_map(|(index, word)| match word.strip_prefix(flag)? {
        "" => words.get(index + 1).map(String::as_str),
        rest => rest.strip_prefix('='),
    })
}

/// The words that are not the value of a flag, each with its index.
pub fn without_values<'a>(words: &'a [String], flags: &[Flag]) -> Vec<(usize, &'a str)> {
    let mut found = Vec::new();
    let mut rest = words.iter().enumerate();
    while let Some((index, word)) = rest.next() {
        found.push((index, word.as_str()));
        // Normalize the flag, because Kafka's tools also accept `-name value` and `--name= value`.
        let name = format!("--{}", word.trim_start_matches('-').trim_end_matches('='));
        if word.starts_with('-') && flags.iter().any(|flag| flag.takes_value && flag.name == name) {
            let is_flag = words.get(index + 1).is_some_and(|next| next.starts_with("--"));
            if !is_flag {
                rest.next();
            }
        }
    }
    found
}
