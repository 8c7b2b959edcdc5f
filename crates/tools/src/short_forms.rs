//! Short forms of Kafka's tools: `barnabas topics list` and `barnabas groups describe readers` are translated
//! to the options of a tool.

mod help;
mod several;

use std::process::ExitCode;

pub use help::print_help;

use crate::flags::{self, Flag};
use crate::options::Parsed;
use crate::{ToolArguments, connecting, json, spelling, tool_exit};

pub const DEFAULT_SERVER: &str = "localhost:9092";

type Words = &'static [&'static str];

/// A short form: a noun and a verb, such as `topics list`, and the tool command line that they expand to.
pub struct Form {
    noun: &'static str,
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

const FORMS: &[Form] = &[
    form("topics", "list", "topics", &["--list"]).about("Lists the topics.", &["exclude-internal", "json"]),
    form("topics", "create", "topics", &["--create", "--topic", "{}"])
        .for_name("TOPIC...")
        .about("Creates topics.", &["partitions", "replication-factor", "config", "if-not-exists"]),
    form("topics", "describe", "topics", &["--describe", "--topic", "{}"]).for_name("[TOPIC]...").about(
        "Describes topics and their partitions. Without a name: all topics.",
        &["under-replicated-partitions", "unavailable-partitions", "json"],
    ),
    form("topics", "delete", "topics", &["--delete", "--topic", "{}"])
        .for_name("TOPIC...")
        .about("Deletes topics.", &["if-exists"]),
    form("topics", "alter", "topics", &["--alter", "--topic", "{}"])
        .for_name("TOPIC...")
        .about("Increases the number of partitions of a topic.", &["partitions"]),
    form("groups", "list", "groups", &["--list"])
        .about("Lists the groups.", &["group-type", "consumer", "json"]),
    form("groups", "describe", "consumer-groups", &["--describe", "--all-partitions", "--group", "{}"])
        .for_name("[GROUP]...")
        .about(
            "Shows the offsets and the lag of a group. Without a name: all groups.",
            &["members", "state", "verbose", "json"],
        ),
    form("groups", "delete", "consumer-groups", &["--delete", "--group", "{}"])
        .for_name("GROUP...")
        .about("Deletes groups with their offsets.", &[]),
    form("groups", "reset", "consumer-groups", &["--reset-offsets", "--all-partitions", "--group", "{}"])
        .for_name("GROUP")
        .about(
            "Resets the offsets of a group. The group must have no members.",
            &["topic", "all-topics", "to-earliest", "to-latest", "to-offset", "dry-run", "execute"],
        ),
    form("dead-letters", "list", "dead-letters", &["--list", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Lists the records that share groups have given up, and says which ones retention has deleted.",
        &["group", "open", "newest", "limit", "after", "json"],
    ),
    form("dead-letters", "show", "dead-letters", &["--show", "--topic", "{}"])
        .for_name("[TOPIC]")
        .about("Shows a dead letter with its original record.", &["letter", "group", "json"]),
    form("dead-letters", "resend", "dead-letters", &["--resend", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Writes the originals to their topics again. Skips the letters that were resent before.",
        &["letter", "all", "group", "to-topic", "dry-run", "json"],
    ),
    form("leaders", "elect", "leader-election", &["--election-type", "preferred", "--all-topic-partitions"])
        .about("Elects the preferred leader of every partition.", &[]),
    form("quorum", "describe", "metadata-quorum", &["describe", "--status"])
        .about("Shows the leader and the voters of the metadata quorum.", &["json"]),
    form("quorum", "replicas", "metadata-quorum", &["describe", "--replication"]).about(
        "Shows the log end offset and the lag of each replica of the metadata log.",
        &["human-readable", "json"],
    ),
    form("reassignments", "list", "reassign-partitions", &["--list"])
        .about("Lists the reassignments that are in progress.", &["json"]),
    form(
        "reassignments",
        "generate",
        "reassign-partitions",
        &["--generate", "--topics-to-move-json-file", "{}"],
    )
    .for_name("FILE")
    .about(
        "Proposes new replicas for the topics in FILE. Changes nothing.",
        &["broker-list", "disable-rack-aware"],
    ),
    form("reassignments", "execute", "reassign-partitions", &["--execute", "--reassignment-json-file", "{}"])
        .for_name("FILE")
        .about("Starts the reassignment that FILE describes.", &["throttle", "additional"]),
    form("reassignments", "verify", "reassign-partitions", &["--verify", "--reassignment-json-file", "{}"])
        .for_name("FILE")
        .about(
            "Shows the progress of a reassignment. Removes the throttles once it is complete.",
            &["preserve-throttles"],
        ),
    form("reassignments", "cancel", "reassign-partitions", &["--cancel", "--reassignment-json-file", "{}"])
        .for_name("FILE")
        .about("Cancels the reassignments in FILE that are still in progress.", &["preserve-throttles"]),
    form("users", "list", "scram-users", &["--list"])
        .about("Lists the users who log in with SCRAM.", &["json"]),
    form("users", "add", "scram-users", &["--add", "--user", "{}"]).for_name("USER").about(
        "Adds a user, or changes the password. Asks for the password, or reads it from standard input.",
        &["mechanism", "iterations"],
    ),
    form("users", "remove", "scram-users", &["--remove", "--user", "{}"])
        .for_name("USER...")
        .about("Removes users. Their ACLs remain.", &["mechanism"]),
    form("acls", "list", "acls", &["--list", "--principal", "{}"]).for_name("[USER]").about(
        "Lists the ACLs of a user. Without a name: all ACLs.",
        &["topic", "group", "cluster", "transactional-id", "resource-pattern-type", "json"],
    ),
    form("acls", "allow", "acls", &["--add", "--allow-principal", "{}"]).for_name("USER").about(
        "Allows a user operations on resources.",
        &[
            "producer",
            "consumer",
            "operation",
            "topic",
            "group",
            "cluster",
            "transactional-id",
            "resource-pattern-type",
            "allow-host",
        ],
    ),
    form("acls", "deny", "acls", &["--add", "--deny-principal", "{}"]).for_name("USER").about(
        "Denies a user operations on resources, even if other ACLs allow them.",
        &["operation", "topic", "group", "cluster", "transactional-id", "resource-pattern-type", "deny-host"],
    ),
    form("acls", "remove", "acls-remove", &["--remove", "--principal", "{}"]).for_name("USER").about(
        "Removes all ACLs of a user, or those that the flags select. Shows them and asks first.",
        &[
            "producer",
            "consumer",
            "operation",
            "topic",
            "group",
            "cluster",
            "transactional-id",
            "resource-pattern-type",
            "force",
        ],
    ),
];

/// The short form whose verb is the first argument.
pub fn find(noun: &str, arguments: &[String]) -> Option<&'static Form> {
    let verb = arguments.first()?;
    FORMS.iter().find(|form| form.noun == noun && form.verb == verb)
}

impl Form {
    /// Runs the tool. Here and below, `words` are the arguments after the verb.
    pub fn run(&self, words: &[String]) -> Option<ExitCode> {
        let lines = several::split(self, words);
        let mut calls: Vec<Vec<String>> = lines.iter().map(|words| self.expand(words)).collect();
        let checked = lines.iter().try_for_each(|words| self.check(words));
        if let Err(text) = checked.and_then(|()| calls.iter().try_for_each(|call| self.refuse_unused(call))) {
            eprintln!("barnabas {} {}: {text}", self.noun, self.verb);
            return Some(ExitCode::FAILURE);
        }
        let prints_json_itself = flags::of_tool(self.tool, &[]).iter().any(|flag| flag.name == "--json");
        if !prints_json_itself && words.iter().any(|word| word == "--json") {
            for call in &mut calls {
                call.retain(|word| word != "--json");
            }
            return Some(json::main(self.tool, &calls));
        }
        let mut code = ExitCode::SUCCESS;
        for call in calls {
            let own = crate::find(self.tool)?(call);
            if own != ExitCode::SUCCESS {
                code = own;
            }
        }
        Some(tool_exit::with_failures(code))
    }

    /// A command that changes something must not do a part of what was asked. The others get the tool's warning.
    fn refuse_unused(&self, arguments: &[String]) -> Result<(), String> {
        let only_reads = matches!(self.verb, "list" | "describe" | "show" | "generate");
        let Some(ToolArguments::Options(line)) = crate::arguments_of(self.tool) else { return Ok(()) };
        // The tool itself reports a command line that it cannot parse.
        let parsed = Parsed::parse(line.options, arguments).unwrap_or_default();
        match parsed.unused().first() {
            Some(_) if (self.noun, self.verb) == ("users", "add") => {
                Err("name one user. The password is asked for, or read from standard input".to_owned())
            }
            Some(text) if !only_reads => Err(format!("{text} Nothing was changed.")),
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
        let (index, _) = rest.into_iter().find(|(_, word)| !word.starts_with('-'))?;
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
                "topics" if self.verb != "create" => exact_name(&name),
                "acls" if !name.contains(':') => format!("User:{name}"),
                _ => name,
            });
        } else if self.name_flag().is_some() {
            out.truncate(out.len() - 2);
            if (self.noun, self.verb) == ("groups", "describe") && !self.is_named_by_flag(words) {
                out.push("--all-groups".to_owned());
            }
        }
        if !rest.iter().any(|word| word.starts_with("--bootstrap-")) {
            out.extend(["--bootstrap-server".to_owned(), default_servers(&rest)]);
        }
        [out, rest].concat()
    }
}

/// The brokers for a command line without --bootstrap-server.
pub fn default_servers(words: &[String]) -> String {
    let file = flags::value_of(words, "--command-config");
    connecting::configured_servers(file).unwrap_or_else(|| DEFAULT_SERVER.to_owned())
}

/// Escapes the dots in a topic name, because kafka-topics treats the name as a regular expression, in which a dot
/// matches any character. Text that is not a valid topic name, such as `test.*`, is left unchanged and works as a
/// regular expression.
fn exact_name(name: &str) -> String {
    let is_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    if is_name { name.replace('.', "\\.") } else { name.to_owned() }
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
            ("topics", "list", Some(("topics", format!("--list {HERE}")))),
            (
                "topics",
                "create t --partitions 3",
                Some(("topics", format!("--create --topic t {HERE} --partitions 3"))),
            ),
            ("topics", "describe", Some(("topics", format!("--describe {HERE}")))),
            (
                "topics",
                "delete t --bootstrap-server h:1",
                Some(("topics", "--delete --topic t --bootstrap-server h:1".to_owned())),
            ),
            ("topics", "delete a.b", Some(("topics", format!("--delete --topic a\\.b {HERE}")))),
            ("topics", "create a.b", Some(("topics", format!("--create --topic a.b {HERE}")))),
            ("topics", "describe a.*", Some(("topics", format!("--describe --topic a.* {HERE}")))),
            (
                "groups",
                "describe",
                Some(("consumer-groups", format!("--describe --all-partitions --all-groups {HERE}"))),
            ),
            (
                "groups",
                "reset g --all-topics --to-latest",
                Some((
                    "consumer-groups",
                    format!("--reset-offsets --all-partitions --group g {HERE} --all-topics --to-latest"),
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
                Some(("topics", format!("--create --topic t {HERE} --partitions 3"))),
            ),
            (
                "topics",
                "delete --topic t stray",
                Some(("topics", format!("--delete {HERE} --topic t stray"))),
            ),
            (
                "groups",
                "describe --group g",
                Some(("consumer-groups", format!("--describe --all-partitions {HERE} --group g"))),
            ),
            ("acls", "list", Some(("acls", format!("--list {HERE}")))),
            (
                "acls",
                "allow --cluster a",
                Some(("acls", format!("--add --allow-principal User:a {HERE} --cluster"))),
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
