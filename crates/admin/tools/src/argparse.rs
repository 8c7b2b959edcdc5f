//! Parses the command lines of the tools for which Kafka uses argparse4j. An argument name can be abbreviated as long
//! as it stays unambiguous. Values are given as `--name value` or `--name=value`, and some arguments take several
//! values. Errors are printed after the usage text.

use std::process::ExitCode;

use crate::ToolExit;

/// The definition of a tool's command line.
pub struct ArgumentLine {
    /// The program's name in the usage and in errors.
    pub program: &'static str,
    pub about: &'static str,
    pub arguments: &'static [Argument],
    pub examples: &'static [&'static str],
}

/// One named argument. Positional arguments are not supported.
#[derive(Clone, Copy, Debug)]
pub struct Argument {
    /// The long name with its dashes.
    pub name: &'static str,
    /// The short name, a dash and one letter; empty if there is none.
    pub short: &'static str,
    /// Name of the value in the help; empty for a switch, which takes no value.
    pub value: &'static str,
    pub about: &'static str,
    pub required: bool,
    /// Whether the argument takes all the values that follow it, rather than just one.
    pub many: bool,
    pub choices: &'static [&'static str],
}

pub const fn value(name: &'static str, value: &'static str, about: &'static str) -> Argument {
    Argument { name, short: "", value, about, required: false, many: false, choices: &[] }
}

pub const fn switch(name: &'static str, about: &'static str) -> Argument {
    value(name, "", about)
}

impl Argument {
    pub const fn short(mut self, short: &'static str) -> Argument {
        self.short = short;
        self
    }

    /// Long and short name, as errors print them.
    fn names(&self) -> String {
        match self.short {
            "" => self.name.to_owned(),
            short => format!("{}/{short}", self.name),
        }
    }

    pub const fn required(mut self) -> Argument {
        self.required = true;
        self
    }

    pub const fn many(mut self) -> Argument {
        self.many = true;
        self
    }

    pub const fn choices(mut self, choices: &'static [&'static str]) -> Argument {
        self.choices = choices;
        self
    }
}

/// A parsed command line.
#[derive(Clone, Debug, Default)]
pub struct Arguments {
    given: Vec<(&'static str, Vec<String>)>,
    /// The names of each argument, as errors print them.
    names: Vec<(&'static str, String)>,
}

/// The entry point of a tool. Without arguments, it prints the help and fails.
pub fn main(
    line: &'static ArgumentLine,
    arguments: Vec<String>,
    run: fn(&Arguments) -> Result<(), ToolExit>,
) -> ExitCode {
    if arguments.is_empty() {
        println!("{}", help(line));
        return ExitCode::FAILURE;
    }
    parse_and_run(line, &arguments, run)
}

/// Parses the command line, answers `--help`, runs the tool and prints its error.
pub fn parse_and_run(
    line: &'static ArgumentLine,
    arguments: &[String],
    run: fn(&Arguments) -> Result<(), ToolExit>,
) -> ExitCode {
    if arguments.iter().any(|argument| argument == "--help" || argument == "-h") {
        println!("{}", help(line));
        return ExitCode::SUCCESS;
    }
    let parsed = Arguments::parse(line.arguments, arguments);
    if let Err(ToolExit::Error(text)) = &parsed {
        return error_line(line.program, text);
    }
    match parsed.and_then(|arguments| run(&arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(ToolExit::Usage(text)) => usage_error(line.program, &usage(line), &text),
        Err(stop) => stop.report(String::new),
    }
}

/// Prints the usage text, followed by the command-line error. For kafka-features, only the error is printed.
pub fn usage_error(program: &str, usage: &str, text: &str) -> ExitCode {
    if program != "kafka-features" {
        eprintln!("{usage}");
    }
    error_line(program, text)
}

/// Prints a command-line error without the usage text, which is not needed for a simple misspelling.
pub fn error_line(program: &str, text: &str) -> ExitCode {
    match program {
        "kafka-features" => eprintln!("Command line error: {text}. Type --help for help."),
        _ => eprintln!("{program}: error: {text}"),
    }
    ExitCode::FAILURE
}

/// Prints the usage and an error. For tools that parse the command line themselves.
pub fn refuse_arguments(line: &ArgumentLine, text: &str) -> ExitCode {
    usage_error(line.program, &usage(line), text)
}

impl Arguments {
    pub fn parse(table: &[Argument], arguments: &[String]) -> Result<Arguments, ToolExit> {
        let names = table.iter().map(|argument| (argument.name, argument.names())).collect();
        let mut parsed = Arguments { given: Vec::new(), names };
        let mut rest = arguments;
        while let Some((first, remaining)) = rest.split_first() {
            rest = remaining;
            let (name, inline) = match first.split_once('=') {
                Some((name, value)) if name.starts_with("--") => (name, Some(value.to_owned())),
                _ => (first.as_str(), None),
            };
            let argument = find(table, name, first)?;
            let mut values: Vec<String> = inline.into_iter().collect();
            if !argument.value.is_empty() {
                while (values.is_empty() || argument.many)
                    && let Some((next, remaining)) = rest.split_first()
                    && !is_name(next)
                {
                    values.push(next.clone());
                    rest = remaining;
                }
                check_values(argument, &values)?;
            } else if values.iter().any(|value| value != "true") {
                eprintln!(
                    "WARN The option {} takes no value, and is on whenever it is given.",
                    argument.name
                );
            }
            parsed.given.push((argument.name, values));
        }
        match table.iter().find(|argument| argument.required && !parsed.has(argument.name)) {
            Some(missing) => Err(ToolExit::usage(format!("argument {} is required", missing.names()))),
            None => Ok(parsed),
        }
    }

    pub fn has(&self, name: &str) -> bool {
        self.given.iter().any(|(given, _)| *given == name)
    }

    /// The last value given for an argument.
    pub fn value(&self, name: &str) -> Option<&str> {
        let values = self.values(name);
        if values.windows(2).any(|pair| pair[0] != pair[1]) {
            crate::java::warn(&format!("Only the last {name} has an effect."));
        }
        values.last().copied()
    }

    pub fn values(&self, name: &str) -> Vec<&str> {
        let given = self.given.iter().filter(|(given, _)| *given == name);
        given.flat_map(|(_, values)| values).map(String::as_str).collect()
    }

    pub fn integer(&self, name: &str) -> Result<Option<i32>, ToolExit> {
        self.number(name, "Integer")
    }

    pub fn long(&self, name: &str) -> Result<Option<i64>, ToolExit> {
        self.number(name, "Long")
    }

    fn number<T: std::str::FromStr>(&self, name: &str, kind: &str) -> Result<Option<T>, ToolExit> {
        let Some(text) = self.value(name) else { return Ok(None) };
        text.parse().map(Some).map_err(|_| {
            let why = format!("could not convert '{text}' to {kind} (For input string: \"{text}\")");
            ToolExit::usage(format!("argument {}: {why}", self.display_name(name)))
        })
    }

    /// Refuses a command line with more than one of these arguments. With `required`, one of them must be given.
    pub fn exclusive(&self, names: &[&str], required: bool) -> Result<(), ToolExit> {
        let given = self.given.iter().map(|(name, _)| *name).filter(|name| names.contains(name));
        let mut given: Vec<&str> = given.collect();
        given.dedup();
        match given.as_slice() {
            [first, second, ..] => {
                let (first, second) = (self.display_name(first), self.display_name(second));
                Err(ToolExit::usage(format!("argument {second}: not allowed with argument {first}")))
            }
            [] if required => {
                let names: Vec<String> = names.iter().map(|name| self.display_name(name)).collect();
                Err(ToolExit::usage(format!("one of the arguments {} is required", names.join(" "))))
            }
            _ => Ok(()),
        }
    }

    fn display_name(&self, name: &str) -> String {
        let found = self.names.iter().find(|(of, _)| *of == name);
        found.map_or_else(|| name.to_owned(), |(_, names)| names.clone())
    }
}

/// Whether the word is the name of an argument. A negative number is a value, although it begins with a dash.
fn is_name(argument: &str) -> bool {
    argument.len() > 1 && argument.starts_with('-') && argument.parse::<f64>().is_err()
}

fn find<'a>(table: &'a [Argument], name: &str, whole: &str) -> Result<&'a Argument, ToolExit> {
    if let Some(exact) = table.iter().find(|argument| argument.name == name || argument.short == name) {
        return Ok(exact);
    }
    let is_abbreviated = |argument: &&Argument| name.len() > 2 && argument.name.starts_with(name);
    let candidates: Vec<&Argument> = table.iter().filter(is_abbreviated).collect();
    match candidates.as_slice() {
        [one] => Ok(one),
        [] => Err(ToolExit::Error(crate::spelling::unrecognized(whole, table.iter().map(|one| one.name)))),
        several => {
            let names: Vec<&str> = several.iter().map(|argument| argument.name).collect();
            Err(ToolExit::usage(format!("ambiguous option: {name} could match {}", names.join(", "))))
        }
    }
}

fn check_values(argument: &Argument, values: &[String]) -> Result<(), ToolExit> {
    let name = argument.names();
    if values.is_empty() {
        let expected = if argument.many { "at least one argument" } else { "one argument" };
        return Err(ToolExit::usage(format!("argument {name}: expected {expected}")));
    }
    let wrong = values.iter().find(|value| !argument.choices.contains(&value.as_str()));
    match wrong.filter(|_| !argument.choices.is_empty()) {
        Some(wrong) => Err(ToolExit::usage(format!(
            "argument {name}: invalid choice: '{wrong}' (choose from {{{}}})",
            argument.choices.join(",")
        ))),
        None => Ok(()),
    }
}

fn usage(line: &ArgumentLine) -> String {
    let mut out = format!("usage: {}\n      ", line.program);
    let mut column = 6;
    let parts = line.arguments.iter().map(|argument| {
        let shown = syntax(argument);
        if argument.required { shown } else { format!("[{shown}]") }
    });
    for part in std::iter::once("[-h]".to_owned()).chain(parts) {
        if column + 1 + part.len() > 78 {
            out.push_str("\n      ");
            column = 6;
        }
        column += 1 + part.len();
        out.push_str(&format!(" {part}"));
    }
    out
}

fn syntax(argument: &Argument) -> String {
    match (argument.value, argument.many) {
        ("", _) => argument.name.to_owned(),
        (value, false) => format!("{} {value}", argument.name),
        (value, true) => format!("{} {value} [{value} ...]", argument.name),
    }
}

/// The help text.
pub fn help(line: &ArgumentLine) -> String {
    let mut out =
        format!("{}\n\n{}\n\narguments:\n  -h, --help\n      Print this help.\n", usage(line), line.about);
    for argument in line.arguments {
        out.push_str(&format!("  {}\n      {}\n", syntax(argument), argument.about));
    }
    if !line.examples.is_empty() {
        out.push_str("\nexamples:\n");
    }
    for example in line.examples {
        out.push_str(&format!("  {} {example}\n", line.program));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &[Argument] = &[
        value("--topic", "TOPIC", "").required(),
        value("--num-records", "N", ""),
        value("--num-headers", "N", ""),
        value("--props", "K=V", "").many(),
        value("--acks", "ACKS", "").choices(&["0", "1", "-1"]),
        switch("--verbose", ""),
    ];

    fn parse(line: &str) -> Result<Arguments, ToolExit> {
        let arguments: Vec<String> = line.split_whitespace().map(String::from).collect();
        Arguments::parse(TABLE, &arguments)
    }

    #[test]
    fn named_arguments_are_parsed() {
        let parsed = parse("--props a=1 b=2 --top t --acks -1 --num-records=7 --verbose").unwrap();
        assert_eq!(parsed.values("--props"), ["a=1", "b=2"]);
        assert_eq!((parsed.value("--topic"), parsed.value("--acks")), (Some("t"), Some("-1")));
        assert_eq!(parsed.long("--num-records").unwrap(), Some(7));
        assert!(parsed.has("--verbose"));
    }

    #[test]
    fn invalid_command_lines_get_the_errors_of_argparse4j() {
        for (line, words) in [
            ("--acks 1", "argument --topic is required"),
            ("--topic", "argument --topic: expected one argument"),
            ("--topic t --num 1", "ambiguous option: --num could match --num-records, --num-headers"),
            ("--topic t --acks 5", "argument --acks: invalid choice: '5' (choose from {0,1,-1})"),
        ] {
            assert_eq!(parse(line).unwrap_err(), ToolExit::usage(words), "{line}");
        }
        let words = "unrecognized arguments: '--akcs' (did you mean --acks?)";
        assert_eq!(parse("--topic t --akcs").unwrap_err(), ToolExit::error(words));
        let parsed = parse("--topic t --num-records x --verbose").unwrap();
        let words = "argument --num-records: could not convert 'x' to Long (For input string: \"x\")";
        assert_eq!(parsed.long("--num-records").unwrap_err(), ToolExit::usage(words));
        let words = "argument --verbose: not allowed with argument --topic";
        assert_eq!(parsed.exclusive(&["--topic", "--verbose"], true).unwrap_err(), ToolExit::usage(words));
        let words = "one of the arguments --acks --props is required";
        assert_eq!(parsed.exclusive(&["--acks", "--props"], true).unwrap_err(), ToolExit::usage(words));
    }
}
