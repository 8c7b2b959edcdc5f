//! Shell completion. The completion script passes the words up to the cursor to the binary, which computes the
//! completions with `candidates`.

mod values;

use crate::{profile_flag, short_forms};

/// A command with its subcommands and its options; options include their dashes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Command {
    pub name: String,
    pub subcommands: Vec<String>,
    pub options: Vec<String>,
}

impl Command {
    pub fn new(name: &str, subcommands: &[&str], options: &[&str]) -> Command {
        let owned = |subcommands: &[&str]| subcommands.iter().map(|word| (*word).to_owned()).collect();
        Command { name: name.to_owned(), subcommands: owned(subcommands), options: owned(options) }
    }
}

/// The completion script for a shell, or None if the shell is not supported.
pub fn script(shell: &str) -> Option<String> {
    let script = match shell {
        "bash" => include_str!("completion/script.bash"),
        "zsh" => include_str!("completion/script.zsh"),
        "fish" => include_str!("completion/script.fish"),
        _ => return None,
    };
    let tools = crate::names().chain(["server-start", "server-stop", "storage"]);
    let tools: Vec<String> = tools.map(|name| format!("kafka-{name} kafka-{name}.sh")).collect();
    Some(script.replace("@COMMANDS@", &format!("barnabas {}", tools.join(" "))))
}

/// The names of all commands. `own` holds the commands of `barnabas` that are not in this crate.
pub fn command_names(own: &[Command]) -> Vec<String> {
    let others = short_forms::nouns().into_iter().chain(crate::names()).map(String::from);
    own.iter().map(|command| command.name.clone()).chain(others).collect()
}

/// The sorted completions for the last word of `line`, whose first word is the program. If there are no completions,
/// the shell offers file names.
pub fn candidates(line: &[String], own: &[Command]) -> Vec<String> {
    let [program, words @ .., typed] = line else { return Vec::new() };
    let program = program.rsplit('/').next().unwrap_or(program);
    let words = match words {
        [first, rest @ ..] if first == "help" => rest,
        words => words,
    };
    let mut found = match words.split_first() {
        _ if program.starts_with("kafka-") => of_command(program, words, typed, own),
        _ if words.first().unwrap_or(typed).starts_with('-') => of_command("server", words, typed, own),
        Some((command, rest)) => of_command(command, rest, typed, own),
        None if typed.starts_with('k') => crate::names().map(|name| format!("kafka-{name}")).collect(),
        None => command_names(own),
    };
    // Drop candidates with control characters. Group names can contain them, and they must not reach the terminal.
    found.retain(|word| word.starts_with(typed) && !word.contains(char::is_control));
    found.sort_unstable();
    found.dedup();
    found
}

/// The completions for an argument of the command `called`. `words` are the arguments between the command and the word
/// being typed.
fn of_command(called: &str, words: &[String], typed: &str, own: &[Command]) -> Vec<String> {
    let called = called.trim_end_matches(".sh");
    let name = called.trim_start_matches("kafka-");
    let form = short_forms::find(name, words);
    let own = own.iter().find(|command| command.name == name && called != "kafka-cluster" && form.is_none());
    let tool = form.map_or(name, |form| form.tool);
    let flags = form.map_or_else(|| profile_flag::with_flags_of(tool, words), short_forms::Form::all_flags);
    let find = |name: &str| flags.iter().find(|flag| flag.name == name);
    let values = |flag: &str, typed: &str| match find(flag).map(|flag| flag.choices) {
        Some(choices @ [_, ..]) => choices.iter().map(|word| (*word).to_owned()).collect(),
        _ => values::of_flag(tool, flag, words, typed),
    };
    if typed.starts_with('-') {
        if let Some((flag, start)) = typed.split_once('=') {
            return values(flag, start).iter().map(|value| format!("{flag}={value}")).collect();
        }
        let own = own.into_iter().flat_map(|command| command.options.clone());
        return flags.iter().map(|flag| flag.name.clone()).chain(own).chain(["--help".to_owned()]).collect();
    }
    if let Some(last) = words.last()
        && last.starts_with("--")
        && !last.contains('=')
        && find(last).is_none_or(|flag| flag.takes_value)
    {
        return values(last, typed);
    }
    if let Some(form) = form {
        let needs_existing_name = form.verb != "create"
            && (form.takes_several() || form.name_index(form.after_verb(words)).is_none());
        return form
            .name_flag()
            .filter(|_| needs_existing_name)
            .map_or_else(Vec::new, |flag| values(flag, typed));
    }
    let short = if words.is_empty() { short_forms::verbs(name) } else { Vec::new() };
    let mut verbs: Vec<String> =
        short.into_iter().chain(crate::subcommand_names(name)).map(String::from).collect();
    verbs.extend(own.into_iter().flat_map(|command| command.subcommands.clone()));
    if verbs.iter().any(|verb| words.contains(verb)) { Vec::new() } else { verbs }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_verbs_flags_and_values_are_completed() {
        let own = [Command::new("server", &[], &["--override"])];
        for (line, expected) in [
            ("barnabas", ""),
            ("barnabas to", "topics"),
            ("barnabas kafka-to", "kafka-topics"),
            ("barnabas help quorum ", "describe replicas"),
            ("barnabas --ov", "--override"),
            ("barnabas server ", ""),
            ("barnabas --override auto.create.topics.enable=f", "auto.create.topics.enable=false"),
            ("barnabas topics de", "delete describe"),
            ("barnabas topics list --j", "--json"),
            ("barnabas topics create --j", ""),
            ("barnabas topics create t --config clean", "cleanup.policy="),
            ("barnabas topics create t --config=cleanup.policy=c", "--config=cleanup.policy=compact"),
            ("barnabas groups reset g --to-e", "--to-earliest"),
            ("barnabas reassignments execute ", ""),
            ("barnabas broker re", "remove replace"),
            ("barnabas cluster ba", "balance"),
            ("barnabas cluster balance --un", "--unpin"),
            ("bin/kafka-features.sh --bootstrap-server h:1 up", "upgrade"),
            ("kafka-features upgrade --dr", "--dry-run"),
            ("kafka-features describe --dr", ""),
            ("barnabas get-offsets --pro", "--profile"),
            ("barnabas dump-log --pro", ""),
            ("kafka-leader-election --election-type ", "preferred unclean"),
            ("kafka-configs --entity-type topics --delete-config retention.m", "retention.ms"),
        ] {
            let words: Vec<String> = line.split(' ').map(String::from).collect();
            assert_eq!(candidates(&words, &own).join(" "), expected, "{line}");
        }
    }
}
