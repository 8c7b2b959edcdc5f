//! Commands that consist of a noun and a verb, such as `barnabas topics list`. The verb and the name after it become
//! options of a tool, which is one of our own or one of Kafka's.

mod foreign_flags;
mod help;
mod several;
mod table;

use std::process::ExitCode;
use std::sync::OnceLock;

pub use help::print_help;
use table::FORMS;

use crate::flags::{self, Flag};
use crate::options::Parsed;
use crate::topics::patterns::exact_names;
use crate::{ToolArguments, default_broker, json, profile_flag, spelling, tool_exit, units};

/// The short form that this process runs.
static CURRENT: OnceLock<&Form> = OnceLock::new();

type Words = &'static [&'static str];

/// A short form: a noun and a verb, such as `topics list`, and the tool command line that they expand to.
pub struct Form {
    noun: &'static str,
    /// Empty for a command without verbs, such as `produce`.
    pub verb: &'static str,
    pub tool: &'static str,
    /// The arguments passed to the tool. `{}` is replaced by the name (of a topic, for example) that the user types
    /// after the verb.
    options: Words,
    /// The placeholder that the help shows for the name after the verb, in brackets if the name is optional, and
    /// with `...` if there may be several.
    name: &'static str,
    about: &'static str,
    /// Options that are often added, without their dashes. The help lists them.
    flags: Words,
}

const fn form(noun: &'static str, verb: &'static str, tool: &'static str, options: Words) -> Form {
    Form { noun, verb, tool, options, name: "", about: "", flags: &[] }
}

impl Form {
    const fn for_name(mut self, name: &'static str) -> Form {
        self.name = name;
        self
    }

    const fn about(mut self, about: &'static str, flags: Words) -> Form {
        self.about = about;
        self.flags = flags;
        self
    }
}

/// The short form whose verb is the first argument.
pub fn find(noun: &str, arguments: &[String]) -> Option<&'static Form> {
    let is_verb = |verb: &str| verb.is_empty() || arguments.first().is_some_and(|first| first == verb);
    FORMS.iter().find(|form| form.noun == noun && is_verb(form.verb))
}

impl Form {
    /// Runs the tool. Here and below, `words` are the arguments after the verb.
    pub fn run(&'static self, words: &[String]) -> Option<ExitCode> {
        CURRENT.get_or_init(|| self);
        let mut calls = match self.calls(words) {
            Ok(calls) => calls,
            Err(text) => {
                eprintln!("barnabas {}: {text}", self.title());
                return Some(ExitCode::FAILURE);
            }
        };
        let prints_json_itself = flags::of_tool(self.tool, &[]).iter().any(|flag| flag.name == "--json");
        if !prints_json_itself && words.iter().any(|word| word == "--json") {
            for call in &mut calls {
                call.retain(|word| word != "--json");
            }
            return Some(json::main(self.tool, &calls));
        }
        let mut code = ExitCode::SUCCESS;
        for call in calls {
            let own = crate::own_command::call(self.tool, &call)?;
            if own != ExitCode::SUCCESS {
                code = own;
            }
        }
        Some(tool_exit::with_failures(code))
    }

    pub fn after_verb<'a>(&self, arguments: &'a [String]) -> &'a [String] {
        &arguments[usize::from(!self.verb.is_empty())..]
    }

    /// Replaces the options that stand for this noun's verbs, such as `--reset-offsets`, by the commands.
    pub fn with_verbs(&self, message: &str) -> String {
        let reworded = |word: &str| {
            let option = word.trim_end_matches(['.', ',', ':']);
            let is_its_verb = |form: &&Form| form.options[0] == option && option[2..].starts_with(form.verb);
            let mut forms = FORMS.iter().filter(|form| form.noun == self.noun && !form.verb.is_empty());
            let form = forms.find(|form| option.starts_with("--") && is_its_verb(form));
            form.map_or_else(|| word.to_owned(), |form| word.replace(option, &format!("'{}'", form.title())))
        };
        Vec::from_iter(message.split(' ').map(reworded)).join(" ")
    }

    pub fn title(&self) -> String {
        format!("{} {}", self.noun, self.verb).trim_end().to_owned()
    }

    /// The option with the address of what the command talks to.
    fn address_option(&self) -> Option<&'static str> {
        match self.noun {
            "profiles" => None,
            "schemas" => Some("schema-registry-url"),
            "connectors" => Some("connect-url"),
            _ => Some("bootstrap-server"),
        }
    }

    /// The tool's arguments for each name. All are checked before the first call.
    fn calls(&self, words: &[String]) -> Result<Vec<Vec<String>>, String> {
        let words = self.with_empty_values(&foreign_flags::with_long_flags(self, words));
        let words = profile_flag::take(self.tool, &words, &self.all_flags())?;
        let mut calls = Vec::new();
        for (position, line) in several::split(self, &words).into_iter().enumerate() {
            self.check(&line)?;
            if position > 0 {
                several::refuse_number(self, &line)?;
            }
            let mut call = self.expand(&line);
            if self.noun == "topics" {
                convert_units(&mut call, self.verb == "alter")?;
            }
            self.refuse_unused(&call)?;
            calls.push(call);
        }
        Ok(calls)
    }

    /// Kafka's tools take the word after `--key=` as its value. For `produce` the value is empty, or else
    /// `--key="$UNSET"` would put the next flag into a record.
    fn with_empty_values(&self, words: &[String]) -> Vec<String> {
        if self.noun != "produce" {
            return words.to_vec();
        }
        let flags = self.all_flags();
        let takes_value = |name: &str| flags.iter().any(|flag| flag.takes_value && flag.name == name);
        let mut all = Vec::new();
        let mut rest = words.iter();
        while let Some(word) = rest.next() {
            match word.strip_suffix('=').filter(|name| takes_value(name)) {
                Some(name) => all.extend([name.to_owned(), String::new()]),
                None if takes_value(word) => all.extend([word].into_iter().chain(rest.next()).cloned()),
                None => all.push(word.clone()),
            }
        }
        all
    }

    /// A command that changes something must not do a part of what was asked. The others get the tool's warning.
    fn refuse_unused(&self, arguments: &[String]) -> Result<(), String> {
        let only_reads =
            matches!(self.verb, "list" | "describe" | "show" | "generate") || self.noun == "consume";
        let Some(ToolArguments::Options(line)) = crate::arguments_of(self.tool) else { return Ok(()) };
        // The tool itself reports a command line that it cannot parse.
        let parsed = Parsed::parse(line.options, arguments).unwrap_or_default();
        match parsed.unused().first() {
            Some(_) if (self.noun, self.verb) == ("users", "add") => {
                Err("name one user. The password is asked for, or read from standard input".to_owned())
            }
            Some(_) if self.noun == "profiles" && parsed.has("user") => {
                Err("an argument has no effect. The password is asked for, or read from standard input"
                    .to_owned())
            }
            Some(text) if !only_reads => Err(format!("{} Nothing was changed.", self.with_verbs(text))),
            _ => Ok(()),
        }
    }

    /// Catches mistakes that the underlying tool could not report clearly, because it knows neither `--json` nor the
    /// positional name after the verb.
    fn check(&self, words: &[String]) -> Result<(), String> {
        let flags = self.all_flags();
        for (_, word) in flags::without_values(words, &flags) {
            if word == "--json" && !self.flags.contains(&"json") {
                return Err("--json is only supported for list and describe".to_owned());
            }
            if word == "--json" && words.iter().any(|word| word == "--table") {
                return Err("--json cannot be used with --table".to_owned());
            }
            if let Some(advice) = foreign_flags::advice(self, word) {
                return Err(advice);
            }
            let meant = spelling::closest(word, flags.iter().map(|flag| flag.name.as_str()));
            if word.starts_with("--") && word != "--json" && meant == Some("--json") {
                return Err(format!("unknown argument '{word}' (did you mean --json?)"));
            }
        }
        let is_required = self.name_flag().is_some() && !self.name.starts_with('[');
        let asks_for_version = words.iter().any(|word| word == "--version");
        if is_required
            && self.name_index(words).is_none()
            && !self.is_named_by_flag(words)
            && !asks_for_version
        {
            return Err(format!("{} is missing (see --help)", self.name.trim_end_matches('.')));
        }
        Ok(())
    }

    /// The flags of the tool, and `--json` if this form has it.
    pub fn all_flags(&self) -> Vec<Flag> {
        let mut flags = flags::of_tool(self.tool, &[self.options[0].to_owned()]);
        // kafka-consumer-groups takes a value for `--state` only with `--list`, which no short form uses.
        for flag in flags.iter_mut().filter(|flag| flag.name == "--state") {
            flag.takes_value = false;
        }
        if self.flags.contains(&"json") {
            flags.push(Flag { name: "--json".to_owned(), takes_value: false, choices: &[] });
        }
        if self.address_option().is_some() {
            flags.push(profile_flag::flag());
        }
        flags
    }

    pub fn takes_several(&self) -> bool {
        self.name.ends_with("...")
    }

    /// The flag, such as `--topic`, through which the positional name after the verb is passed to the tool.
    pub fn name_flag(&self) -> Option<&'static str> {
        self.options.strip_suffix(&["{}"])?.last().copied()
    }

    /// Whether `words` contain a flag, such as `--topic` or `--all-groups`, that takes the place of the positional
    /// name.
    fn is_named_by_flag(&self, words: &[String]) -> bool {
        let names = [self.name_flag().unwrap_or_default().trim_start_matches('-'), "all-groups"];
        let given = words.iter().filter(|word| word.starts_with('-'));
        given
            .filter_map(|word| word.trim_start_matches('-').split('=').next())
            .any(|flag| names.contains(&flag))
    }

    /// The index in `words` of the positional name (of a topic, for example), which may appear before, between or after
    /// the flags.
    pub fn name_index(&self, words: &[String]) -> Option<usize> {
        self.name_flag()?;
        if !words.first()?.starts_with("--") {
            return Some(0);
        }
        let rest = flags::without_values(words, &self.all_flags());
        let is_name = |word: &str| !word.starts_with('-') || word == "-" && self.noun == "apply";
        let (index, _) = rest.into_iter().find(|(_, word)| is_name(word))?;
        (!self.is_named_by_flag(words)).then_some(index)
    }

    /// Expands the short form into the tool's arguments. If an optional name is missing, the command applies to all
    /// topics or groups.
    fn expand(&self, words: &[String]) -> Vec<String> {
        let mut out: Vec<String> = self.options.iter().map(|option| (*option).to_owned()).collect();
        let mut rest = words.to_vec();
        if let Some(index) = self.name_index(words) {
            let name = rest.remove(index);
            out.pop();
            out.push(match self.noun {
                "topics" if self.verb != "create" => exact_names(&name),
                "acls" if !name.contains(':') => format!("User:{name}"),
                _ => name,
            });
        } else if self.name_flag().is_some() {
            out.truncate(out.len() - 2);
            if (self.noun, self.verb) == ("groups", "describe") && !self.is_named_by_flag(words) {
                out.push("--all-groups".to_owned());
            }
        }
        let needs_brokers = self.address_option() == Some("bootstrap-server");
        if needs_brokers && !rest.iter().any(|word| word.starts_with("--bootstrap-")) {
            out.extend(["--bootstrap-server".to_owned(), default_broker::for_command(&rest)]);
        }
        [out, rest].concat()
    }
}

/// Replaces the durations and sizes in the values of `--config` by numbers.
fn convert_units(arguments: &mut [String], has_records: bool) -> Result<(), String> {
    let mut is_config = false;
    for word in arguments {
        let config = if is_config { Some(word.as_str()) } else { word.strip_prefix("--config=") };
        if let Some(warning) = config.and_then(units::short_retention) {
            if has_records {
                return Err(format!("{warning} If you mean milliseconds, add the unit ms."));
            }
            eprintln!("WARN {warning}");
        }
        if is_config {
            *word = units::in_config(word)?;
        } else if let Some(config) = word.strip_prefix("--config=") {
            *word = format!("--config={}", units::in_config(config)?);
        }
        is_config = word == "--config";
    }
    Ok(())
}

pub fn current() -> Option<&'static Form> {
    CURRENT.get().copied()
}

/// Kafka's tools keep Kafka's messages, and the short forms have plain ones.
pub fn worded(of_kafka: impl Into<String>, plain: impl Into<String>) -> String {
    if current().is_some() { plain.into() } else { of_kafka.into() }
}

/// The distinct nouns of the short forms, such as `topics` and `groups`.
pub fn nouns() -> Vec<&'static str> {
    let mut nouns: Vec<&str> = FORMS.iter().map(|form| form.noun).collect();
    nouns.dedup();
    nouns
}

/// The verbs that can follow a noun in a short form, such as `list` after `topics`.
pub fn verbs(noun: &str) -> Vec<&'static str> {
    FORMS.iter().filter(|form| form.noun == noun).map(|form| form.verb).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_forms_expand_to_the_options_of_tools() {
        const HERE: &str = "--bootstrap-server localhost:9092";
        for (noun, line, expected) in [
            ("topics", "list", Some(("topics-command", format!("--list {HERE}")))),
            (
                "topics",
                "create t --partitions 3",
                Some(("topics-command", format!("--create --topic t {HERE} --partitions 3"))),
            ),
            ("topics", "describe", Some(("topics-command", format!("--describe {HERE}")))),
            (
                "topics",
                "delete t --bootstrap-server h:1",
                Some(("topics-command", "--delete --topic t --bootstrap-server h:1".to_owned())),
            ),
            ("topics", "delete a.b", Some(("topics-command", format!("--delete --topic a\\.b {HERE}")))),
            ("topics", "create a.b", Some(("topics-command", format!("--create --topic a.b {HERE}")))),
            ("topics", "describe a.*", Some(("topics-command", format!("--describe --topic a.* {HERE}")))),
            (
                "groups",
                "describe",
                Some(("groups-command", format!("--describe --all-partitions --all-groups {HERE}"))),
            ),
            (
                "groups",
                "reset g --all-topics --to-latest",
                Some((
                    "groups-command",
                    format!("--reset-offsets --group g {HERE} --all-topics --to-latest"),
                )),
            ),
            (
                "reassignments",
                "cancel plan.json --bootstrap-controller h:1",
                Some((
                    "reassign-partitions",
                    "--cancel --reassignment-json-file plan.json --bootstrap-controller h:1".to_owned(),
                )),
            ),
            (
                "quorum",
                "replicas --human-readable",
                Some(("metadata-quorum", format!("describe --replication {HERE} --human-readable"))),
            ),
            (
                "topics",
                "create --partitions 3 t",
                Some(("topics-command", format!("--create --topic t {HERE} --partitions 3"))),
            ),
            (
                "topics",
                "delete --topic t stray",
                Some(("topics-command", format!("--delete {HERE} --topic t stray"))),
            ),
            (
                "groups",
                "describe --group g",
                Some(("groups-command", format!("--describe --all-partitions {HERE} --group g"))),
            ),
            ("acls", "list", Some(("acls-command", format!("--list {HERE}")))),
            (
                "acls",
                "allow --cluster a",
                Some(("acls-command", format!("--add --allow-principal User:a {HERE} --cluster"))),
            ),
            ("acls", "remove Team:a", Some(("acls-remove", format!("--remove --principal Team:a {HERE}")))),
            ("topics", "--list", None),
            ("topics", "", None),
        ] {
            let words: Vec<String> = line.split_whitespace().map(String::from).collect();
            let found = find(noun, &words).map(|form| (form.tool, form.expand(&words[1..]).join(" ")));
            assert_eq!(found, expected, "{noun} {line}");
        }
    }
}
