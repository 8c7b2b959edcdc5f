//! Finds the arguments that Kafka's tools accept and then ignore, so that none is ignored silently.

use super::OptionDefinition;
use crate::secrets::suggests_secret;

/// Options that the tool ignores if the second one is given too.
const OVERRIDDEN: [(&str, &str); 5] = [
    ("topic", "all-topics"),
    ("topic", "from-file"),
    ("all-topics", "from-file"),
    ("input-topic", "all-input-topics"),
    ("batch-size", "max-partition-memory-bytes"),
];

/// Describes the word at `index`, which belongs to no option.
pub fn stray(arguments: &[String], index: usize) -> String {
    // An earlier secret may have lost its quotes.
    let shown = match arguments.iter().take(index + 1).any(|word| suggests_secret(word)) {
        true => "An argument that may be part of a secret".to_owned(),
        false => format!("The argument '{}'", arguments[index]),
    };
    format!(
        "{shown} has no effect. An option takes one value: repeat the option, or put the value in quotes."
    )
}

/// Describes an option that has no effect beside the options that `is_given` knows.
pub fn option(option: &OptionDefinition, is_given: impl Fn(&str) -> bool) -> Option<String> {
    let name = option.name;
    if name == "socket-buffer-size" {
        return Some(format!("The option --{name} has no effect: the operating system chooses the size."));
    }
    if let Some((_, other)) = OVERRIDDEN.iter().find(|(own, other)| *own == name && is_given(other)) {
        return Some(format!("The option --{name} has no effect with --{other}."));
    }
    let needed = needed_options(option.about);
    if needed.is_empty() || needed.iter().any(|other| is_given(other)) {
        return None;
    }
    Some(format!("The option --{name} has no effect without --{}.", needed.join(" or --")))
}

/// The options in the clauses `With --a or --b:` of a description that begins with one. The help is the only source, so
/// that it cannot disagree with the warning.
fn needed_options(about: &str) -> Vec<&str> {
    if !about.starts_with("With --") {
        return Vec::new();
    }
    let clauses = about.split("With ").filter_map(|rest| Some(rest.split_once(':')?.0));
    clauses.flat_map(|clause| clause.split([' ', ','])).filter_map(|word| word.strip_prefix("--")).collect()
}

#[cfg(test)]
mod tests {
    use super::super::Parsed;
    use super::*;
    use crate::{TOOLS, ToolArguments, consumer_groups};

    #[test]
    fn the_size_of_a_socket_buffer_is_named_only_if_it_is_given() {
        for (word, warnings) in [("--socket-buffer-size=1", 1), ("--topic=t", 0)] {
            let parsed = Parsed::parse(crate::consumer_perf_test::COMMAND_LINE.options, &[word.to_owned()]);
            assert_eq!(parsed.unwrap().unused().len(), warnings, "{word}");
        }
    }

    #[test]
    fn ignored_arguments_are_named() {
        for (line, expected) in [
            ("--delete --group a", ""),
            ("--list --state", ""),
            ("--delete --group a b", "The argument 'b' has no effect."),
            ("--list -- --state", "The argument '--state' has no effect."),
            ("--group password= b", "An argument that may be part of a secret has no effect."),
            ("--reset-offsets --execute=false", "The option --execute takes no value"),
            ("--delete --dry-run", "The option --dry-run has no effect without --reset-offsets."),
            ("--reset-offsets --all-topics --topic t", "The option --topic has no effect with --all-topics."),
        ] {
            let words: Vec<String> = line.split(' ').map(String::from).collect();
            let parsed = Parsed::parse(consumer_groups::COMMAND_LINE.options, &words).unwrap();
            let found = parsed.unused().join("\n");
            assert!(
                found.starts_with(expected) && found.is_empty() == expected.is_empty(),
                "{line}: {found}"
            );
        }
    }

    #[test]
    fn descriptions_name_only_options_of_their_tool() {
        for (tool, _, arguments) in TOOLS {
            let ToolArguments::Options(line) = arguments else { continue };
            for needed in line.options.iter().flat_map(|option| needed_options(option.about)) {
                assert!(line.options.iter().any(|option| option.name == needed), "{tool}: {needed}");
            }
        }
    }
}
