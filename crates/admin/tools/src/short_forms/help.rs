//! The help texts of the short forms. They are printed for `--help`, and also when the verb is missing or unknown.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::process::ExitCode;

use super::{FORMS, Form};
use crate::{TOOLS, ToolArguments, options};

/// Prints the help if it was requested for a short form, or if the verb after a noun is missing or unknown. Returns
/// None if there is a command to run instead. That includes calls such as `kafka-topics --help` and `topics --list`,
/// which the tool of that name handles itself.
pub fn print_help(called: &str, arguments: &[String]) -> Option<ExitCode> {
    let noun = called.strip_prefix("kafka-").unwrap_or(called);
    let is_help = |word: &String| word == "--help" || word == "-h";
    let forms: Vec<&Form> = FORMS.iter().filter(|form| form.noun == noun).collect();
    let first = arguments.first().map(String::as_str).unwrap_or_default();
    if let Some(form) = forms.iter().find(|form| form.verb == first || form.verb.is_empty()) {
        return arguments.iter().any(is_help).then(|| {
            print!("{}", form_help(form));
            ExitCode::SUCCESS
        });
    }
    let asks_for_help = arguments.is_empty() || is_help(&arguments[0]);
    // Kafka's tool accepts words that are not options, so a command line with one of its actions (such as `--list`) is
    // valid and is passed on to the tool.
    let has_action = forms.iter().any(|form| arguments.iter().any(|word| word == form.options[0]));
    let is_for_tool = called != noun || !asks_for_help && (first.starts_with('-') || has_action);
    // `cluster` has commands besides its short forms, and explains them itself.
    let has_subcommands = !crate::subcommand_names(noun).is_empty();
    if forms.is_empty() || has_subcommands || is_kafka_tool(noun) && is_for_tool {
        return None;
    }
    if asks_for_help || first == "help" || first.starts_with('-') && arguments.iter().any(is_help) {
        print!("{}", noun_help(noun, &forms));
        return Some(if arguments.is_empty() { ExitCode::FAILURE } else { ExitCode::SUCCESS });
    }
    eprintln!(
        "barnabas {noun}: unknown command '{first}' {}",
        crate::spelling::hint(first, super::verbs(noun))
    );
    Some(ExitCode::from(2))
}

fn is_kafka_tool(tool: &str) -> bool {
    TOOLS.iter().any(|(name, ..)| *name == tool)
}

/// The examples of our own tools for a verb, or for all verbs if it is empty.
fn examples(noun: &str, tools: &[&str], verb: &str) -> String {
    let mut lines = String::new();
    let mut seen = BTreeSet::new();
    for tool in tools.iter().filter(|tool| !is_kafka_tool(tool) && seen.insert(**tool)) {
        let Some(ToolArguments::Options(line)) = crate::arguments_of(tool) else { continue };
        for example in line.examples {
            if verb.is_empty() || example.split(' ').next() == Some(verb) {
                let _ = writeln!(lines, "  barnabas {noun} {example}");
            }
        }
    }
    if lines.is_empty() { lines } else { format!("\nexamples:\n{lines}") }
}

fn noun_help(noun: &str, forms: &[&Form]) -> String {
    let mut out = format!("usage: barnabas {noun} COMMAND [FLAGS]\n\n");
    let left: Vec<String> = forms.iter().map(|form| format!("{} {}", form.verb, form.name)).collect();
    let width = left.iter().map(String::len).max().unwrap_or(0);
    for (form, left) in forms.iter().zip(&left) {
        let _ = writeln!(out, "  {left:width$}  {}", form.about);
    }
    out.push_str("\nEach command has its own --help.\n");
    if forms.iter().any(|form| form.address_option() == Some("bootstrap-server")) {
        out.push_str("The broker is --bootstrap-server host:port,… (default: localhost:9092).\n");
    }
    let mut tools = Vec::from_iter(forms.iter().map(|form| form.tool));
    tools.dedup();
    let of_kafka: &[&str] = match noun {
        "topics" | "acls" => &[noun],
        "groups" => &["consumer-groups"],
        _ => &tools,
    };
    for tool in of_kafka.iter().filter(|tool| is_kafka_tool(tool)) {
        out += &format!("The options of Kafka's tool work too, see: barnabas kafka-{tool} --help\n");
    }
    out + &examples(noun, &tools, "")
}

fn form_help(form: &Form) -> String {
    let Form { noun, verb, name, about, tool, .. } = form;
    let named = if name.is_empty() { String::new() } else { format!(" {name}") };
    let mut out = format!("usage: barnabas {}{named} [FLAGS]\n\n{about}\n\nflags:\n", form.title());
    let mut rows: Vec<(String, String)> =
        form.flags.iter().filter_map(|flag| flag_help(tool, flag)).collect();
    let row = |left: &str, right: &str| (left.to_owned(), right.to_owned());
    if let Some(option) = form.address_option() {
        if option != "bootstrap-server" {
            rows.extend(flag_help(tool, option));
        }
        rows.push(row(
            "--bootstrap-server <host:port,…>",
            "The brokers to connect to (default: localhost:9092).",
        ));
        rows.push(row("--profile <name>", "A cluster of barnabas profiles (default: $BARNABAS_PROFILE)."));
        rows.push(row(
            "--command-config <file>",
            "Properties of the client (default: $BARNABAS_COMMAND_CONFIG).",
        ));
    }
    let width = rows.iter().map(|(left, _)| left.chars().count()).max().unwrap_or(0);
    for (left, right) in rows {
        let _ = writeln!(out, "  {left:width$}  {right}");
    }
    if !is_kafka_tool(tool) {
        return out + &examples(noun, &[tool], verb);
    }
    let options: Vec<&str> = form
        .options
        .iter()
        .map(|word| if *word == "{}" { name.trim_end_matches('.') } else { word })
        .collect();
    let _ = writeln!(out, "\nShort for: kafka-{tool} {}", options.join(" "));
    let _ = writeln!(out, "For the other flags of that tool, see: barnabas kafka-{tool} --help");
    out
}

fn names_verb(tool: &str, start: &str) -> bool {
    let is_named = |form: &Form| form.tool == tool && start.ends_with(&format!(" {}", form.options[0]));
    start.starts_with("With ") && FORMS.iter().any(is_named)
}

fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

/// A flag and its description in the help of the tool.
fn flag_help(tool: &str, flag: &str) -> Option<(String, String)> {
    if (tool, flag) == ("consume", "json") {
        return Some((
            "--json".to_owned(),
            "Prints each record as one line of JSON, for programs.".to_owned(),
        ));
    }
    if flag == "json" {
        return Some(("--json".to_owned(), "Prints one JSON value, for programs.".to_owned()));
    }
    match crate::arguments_of(tool)? {
        ToolArguments::Options(line) => {
            let option = line.options.iter().find(|option| option.name == flag)?;
            // The verb has taken the place of the option that such a beginning names.
            let about = option
                .about
                .split_once(": ")
                .filter(|(start, _)| !is_kafka_tool(tool) && names_verb(tool, start));
            Some((
                options::option_syntax(option),
                about.map_or(option.about.to_owned(), |(_, rest)| sentence(rest)),
            ))
        }
        ToolArguments::Arguments(_) => None,
        ToolArguments::Subcommands(commands) => {
            let mut arguments = commands.iter().flat_map(|command| command.line.arguments);
            let argument = arguments.find(|argument| argument.name.strip_prefix("--") == Some(flag))?;
            let value =
                if argument.value.is_empty() { String::new() } else { format!(" <{}>", argument.value) };
            Some((format!("{}{value}", argument.name), argument.about.to_owned()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_of_short_forms_exist_in_their_tools() {
        for form in FORMS {
            for flag in form.flags {
                assert!(flag_help(form.tool, flag).is_some(), "{} {}: {flag}", form.noun, form.verb);
            }
            assert_eq!(form.options.contains(&"{}"), !form.name.is_empty(), "{} {}", form.noun, form.verb);
        }
    }

    #[test]
    fn help_of_a_short_form_lists_its_flags() {
        let form = |noun: &str, verb: &str| FORMS.iter().find(|form| form.noun == noun && form.verb == verb);
        let expected = "\
usage: barnabas reassignments cancel FILE [FLAGS]

Cancels the reassignments in FILE that are still in progress.

flags:
  --preserve-throttles              With --verify and --cancel: leaves the throttles as they are.
  --bootstrap-server <host:port,…>  The brokers to connect to (default: localhost:9092).
  --profile <name>                  A cluster of barnabas profiles (default: $BARNABAS_PROFILE).
  --command-config <file>           Properties of the client (default: $BARNABAS_COMMAND_CONFIG).

Short for: kafka-reassign-partitions --cancel --reassignment-json-file FILE
For the other flags of that tool, see: barnabas kafka-reassign-partitions --help
";
        assert_eq!(form("reassignments", "cancel").map(form_help).as_deref(), Some(expected));
        let quorum = form_help(form("quorum", "replicas").unwrap());
        assert!(quorum.starts_with("usage: barnabas quorum replicas [FLAGS]\n"), "{quorum}");
        assert!(quorum.contains("  --human-readable "), "{quorum}");
    }

    #[test]
    fn help_is_printed_for_nouns_and_verbs() {
        let words = |line: &str| line.split_whitespace().map(String::from).collect::<Vec<String>>();
        for (noun, line, expected) in [
            ("leaders", "", Some(ExitCode::FAILURE)),
            ("leaders", "--help", Some(ExitCode::SUCCESS)),
            ("reassignments", "list --help", Some(ExitCode::SUCCESS)),
            ("quorum", "-h", Some(ExitCode::SUCCESS)),
            ("quorum", "nonsense", Some(ExitCode::from(2))),
            ("quorum", "describe", None),
            ("topics", "create t --help", Some(ExitCode::SUCCESS)),
            ("topics", "--help", Some(ExitCode::SUCCESS)),
            ("groups", "", Some(ExitCode::FAILURE)),
            // For these command lines `print_help` returns None, and the tool handles them itself.
            ("kafka-topics", "--help", None),
            ("topics", "--list --help", None),
            ("cluster", "cluster-id --help", None),
            ("nonsense", "--help", None),
        ] {
            assert_eq!(print_help(noun, &words(line)), expected, "{noun} {line}");
        }
    }
}
