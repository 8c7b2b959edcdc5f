//! Parses arguments into options and their values, with the rules and the error texts of joptsimple.

use std::str::FromStr;

use super::{Argument, Kind, OptionDefinition, unused};
use crate::ToolExit;
use crate::output::say;
use crate::short_forms::{self, worded};

/// A parsed command line.
#[derive(Clone, Debug, Default)]
pub struct Parsed {
    /// Options in the order given. The value is None for an option without an argument.
    given: Vec<(&'static str, Option<String>)>,
    defaults: Vec<(&'static str, &'static str)>,
    /// A sentence for each argument that has no effect.
    unused: Vec<String>,
}

impl Parsed {
    pub fn parse(options: &[OptionDefinition], arguments: &[String]) -> Result<Parsed, ToolExit> {
        let mut parsed = Parsed::default();
        parsed.defaults.extend(options.iter().filter_map(|o| o.default.map(|value| (o.name, value))));
        let mut rest = arguments;
        while let Some((first, remaining)) = rest.split_first() {
            rest = remaining;
            let next_index = arguments.len() - rest.len();
            if first == "--" {
                parsed
                    .unused
                    .extend((next_index..arguments.len()).map(|index| unused::stray(arguments, index)));
                break;
            }
            let body = first.strip_prefix("--").or(first.strip_prefix('-')).unwrap_or_default();
            if body.is_empty() {
                // An empty argument comes from a script's unset variable, and asks for nothing.
                if !first.is_empty() {
                    parsed.unused.push(unused::stray(arguments, next_index - 1));
                }
                continue;
            }
            let (name, inline) = match body.split_once('=') {
                Some((name, value)) => (name, Some(value).filter(|value| !value.is_empty())),
                None => (body, None),
            };
            if let Some(standard) = ["help", "version"].into_iter().find(|standard| *standard == name) {
                parsed.given.push((standard, None));
                continue;
            }
            let option = find(options, name, first.starts_with("--"))?;
            let value = take_value(option, inline, &mut rest)?;
            if option.argument == Argument::None && inline.is_some_and(|value| value != "true") {
                parsed
                    .unused
                    .push(format!("The option --{name} takes no value, and is on whenever it is given."));
            }
            parsed.given.push((option.name, value));
        }
        let given = options.iter().filter(|option| parsed.has(option.name));
        let without_effect: Vec<String> =
            given.filter_map(|option| unused::option(option, |name| parsed.has(name))).collect();
        parsed.unused.extend(without_effect);
        Ok(parsed)
    }

    /// A sentence for each argument that has no effect.
    pub fn unused(&self) -> &[String] {
        &self.unused
    }

    pub fn warn_of_unused(&self) {
        for text in &self.unused {
            let text = short_forms::current().map_or_else(|| text.clone(), |form| form.with_verbs(text));
            eprintln!("WARN {text}");
        }
    }

    /// The first value of an option whose other values Kafka's tool ignores.
    pub fn first(&self, name: &str) -> Option<&str> {
        let values = self.values(name);
        if values.len() > 1 {
            eprintln!("WARN Only the first --{name} has an effect.");
        }
        values.first().copied()
    }

    /// Refuses a command line that lacks any option marked as required in `options`.
    pub fn check_required(&self, options: &[OptionDefinition]) -> Result<(), ToolExit> {
        let missing = options.iter().filter(|option| option.required && !self.has(option.name));
        let mut missing: Vec<&str> = missing.map(|option| option.name).collect();
        missing.sort_unstable();
        match missing.as_slice() {
            [] => Ok(()),
            names => Err(ToolExit::Usage(worded(
                format!("Missing required option(s) [{}]", names.join(", ")),
                format!("--{} is missing", names[0]),
            ))),
        }
    }

    pub fn has(&self, name: &str) -> bool {
        self.given.iter().any(|(given, _)| *given == name)
    }

    /// All values in the order given, without the default.
    pub fn values(&self, name: &str) -> Vec<&str> {
        self.given.iter().filter(|(given, _)| *given == name).filter_map(|(_, v)| v.as_deref()).collect()
    }

    /// The value of an option, or else its default. It is an error if the option was given several times.
    pub fn value(&self, name: &str) -> Result<Option<&str>, ToolExit> {
        match self.values(name).as_slice() {
            [] => Ok(self.defaults.iter().find(|(of, _)| *of == name).map(|(_, value)| *value)),
            [value] => Ok(Some(value)),
            _ => Err(ToolExit::Error(worded(
                format!("Found multiple arguments for option {name}, but you asked for only one"),
                format!("--{name} can be given only once."),
            ))),
        }
    }

    /// Parses the value of an option as a number. If it is invalid, the error is printed without the help text. Kafka's
    /// tools behave the same way, because joptsimple notices an invalid number only when the tool reads the value.
    pub fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, ToolExit> {
        let Some(text) = self.value(name)? else { return Ok(None) };
        text.parse().map(Some).map_err(|_| cannot_parse(name, text))
    }

    /// The value of a required option. If it is missing, the error has the text of Kafka's tools.
    pub fn required(&self, name: &str) -> Result<&str, ToolExit> {
        match self.value(name)? {
            Some(value) => Ok(value),
            None => Err(ToolExit::Usage(worded(
                format!("Missing required argument \"[{name}]\""),
                format!("--{name} is missing"),
            ))),
        }
    }

    /// Refuses `name` together with any of `others`.
    pub fn check_invalid(&self, name: &str, others: &[&str]) -> Result<(), ToolExit> {
        let other = others.iter().find(|other| self.has(name) && self.has(other));
        match other {
            None => Ok(()),
            Some(other) => Err(ToolExit::Usage(worded(
                format!("Option \"[{name}]\" can't be used with option \"[{other}]\""),
                format!("--{name} cannot be used with --{other}"),
            ))),
        }
    }

    /// Refuses more than one of these options, without the help text.
    pub fn at_most_one(&self, names: &[&str]) -> Result<(), ToolExit> {
        match names.iter().filter(|name| self.has(name)).collect::<Vec<_>>().as_slice() {
            [first, second, ..] => Err(ToolExit::error(format!("--{first} cannot be used with --{second}."))),
            _ => Ok(()),
        }
    }

    /// For an option that has a new and a deprecated name, returns the name that the command line uses. Using the old
    /// name prints a warning, and using both is an error.
    pub fn spelling<'a>(&self, new: &'a str, old: &'a str) -> Result<&'a str, ToolExit> {
        if !self.has(old) {
            return Ok(new);
        }
        if self.has(new) {
            return Err(ToolExit::Usage(format!(
                "Options --{new} and --{old} cannot be specified together."
            )));
        }
        say!("Warning: --{old} is deprecated and will be removed in a future version. Use --{new} instead.");
        Ok(old)
    }
}

fn find<'a>(
    options: &'a [OptionDefinition],
    name: &str,
    long: bool,
) -> Result<&'a OptionDefinition, ToolExit> {
    if let Some(option) = options.iter().find(|option| option.name == name) {
        return Ok(option);
    }
    // After a single dash, each letter is an option, so the error names only the first unknown letter.
    let unknown = if long { name } else { name.get(..1).unwrap_or(name) };
    let known = options.iter().map(|option| option.name).chain(["help", "version"]);
    let known: Vec<String> = known.map(|name| format!("--{name}")).collect();
    // Old tutorials use `--zookeeper` or `--broker-list`, which Kafka has removed. Suggest `--bootstrap-server`.
    let name = if matches!(name, "zookeeper" | "broker-list") { "bootstrap-server" } else { name };
    let hint = crate::spelling::hint(name, known.iter().map(String::as_str));
    Err(ToolExit::Error(format!("{unknown} is not a recognized option {hint}")))
}

fn take_value(
    option: &OptionDefinition,
    inline: Option<&str>,
    rest: &mut &[String],
) -> Result<Option<String>, ToolExit> {
    let next = rest.first();
    match (option.argument, inline, next) {
        (Argument::None, ..) => Ok(None),
        (_, Some(inline), _) => Ok(Some(inline.to_owned())),
        (Argument::Required(..), None, None) => {
            Err(ToolExit::Usage(format!("Option {} requires an argument", option.name)))
        }
        (Argument::Optional(_, kind), None, next) if next.is_none_or(|next| !is_argument(next, kind)) => {
            Ok(None)
        }
        (_, None, next) => {
            *rest = rest.get(1..).unwrap_or_default();
            Ok(next.cloned())
        }
    }
}

/// Whether this word can be the value of an option whose argument is optional. A word that starts with a dash is taken
/// to be the next option, unless it is a negative number and the option expects a number.
fn is_argument(text: &str, kind: Kind) -> bool {
    let is_number = text.parse::<f64>().is_ok();
    text.len() < 2 || !text.starts_with('-') || (kind != Kind::Text && is_number)
}

pub fn cannot_parse(name: &str, value: &str) -> ToolExit {
    ToolExit::Error(worded(
        format!("Cannot parse argument '{value}' of option {name}"),
        format!("'{value}' is not a valid value for --{name}."),
    ))
}

#[cfg(test)]
mod tests {
    use super::super::{flag, integer, text};
    use super::*;

    const OPTIONS: &[OptionDefinition] = &[
        text("topic", "topic", "").required(),
        integer("partitions", "count", "").default_value("3"),
        text("codec", "codec", "").optional(),
        flag("list", ""),
    ];

    fn parse(line: &str) -> Result<Parsed, ToolExit> {
        let arguments: Vec<String> = line.split_whitespace().map(String::from).collect();
        let parsed = Parsed::parse(OPTIONS, &arguments)?;
        parsed.check_required(OPTIONS).map(|()| parsed)
    }

    #[test]
    fn options_and_their_values_are_parsed() {
        for (line, topic, partitions, codec, list) in [
            ("--topic t", "t", 3, None, false),
            ("--topic=t --list", "t", 3, None, true),
            ("-topic t stray -- --list", "t", 3, None, false),
            ("--topic --list --partitions -1", "--list", -1, None, false),
            ("--topic= t --codec --list", "t", 3, None, true),
            ("--codec gzip --topic a=b", "a=b", 3, Some("gzip"), false),
        ] {
            let parsed = parse(line).unwrap();
            assert_eq!(parsed.value("topic").unwrap(), Some(topic), "{line}");
            assert_eq!(parsed.number::<i32>("partitions").unwrap(), Some(partitions), "{line}");
            assert_eq!(parsed.value("codec").unwrap(), codec, "{line}");
            assert_eq!(parsed.has("list"), list, "{line}");
        }
    }

    #[test]
    fn invalid_command_lines_get_the_errors_of_joptsimple() {
        for (line, words) in [
            ("--list", "Missing required option(s) [topic]"),
            ("--topic", "Option topic requires an argument"),
        ] {
            assert_eq!(parse(line).unwrap_err(), ToolExit::usage(words), "{line}");
        }
        for (line, words) in [
            ("--topi t", "topi is not a recognized option (did you mean --topic?)"),
            ("-xy", "x is not a recognized option (see --help)"),
        ] {
            assert_eq!(parse(line).unwrap_err(), ToolExit::error(words), "{line}");
        }
        let duplicates = parse("--topic a --topic b").unwrap();
        let words = "Found multiple arguments for option topic, but you asked for only one";
        assert_eq!(duplicates.value("topic").unwrap_err(), ToolExit::error(words));
        let wrong = parse("--topic t --partitions x").unwrap().number::<i32>("partitions");
        assert_eq!(wrong.unwrap_err(), ToolExit::error("Cannot parse argument 'x' of option partitions"));
    }
}
