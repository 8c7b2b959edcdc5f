//! Advice for the flags that users know from rpk, kcat and Kafka's console tools. They are refused, not translated,
//! because the same letter means different things in those tools. Only kcat's `-X` and kubectl's `-f` are taken.

use super::Form;
use crate::flags;

/// The command, the flags that it does not have, and what to do.
const ADVICE: &[(&str, &[&str], &str)] = &[
    ("consume", &["--from-beginning"], "It reads from the beginning by default"),
    ("consume", &["-e", "--exit"], "It stops at the end by default, and waits only with --follow"),
    ("consume", &["-g", "-G"], "Use --group"),
    ("consume", &["-n", "-c", "--num", "--max-messages"], "Use --max, or --last for the newest records"),
    ("consume", &["-o"], "Use --offset, --last or --since"),
    ("consume", &["-f", "-J"], "Use --keys, --headers or --json. To wait for records, use --follow"),
    ("consume", &["-r", "--regex", "--include"], "Use --pattern"),
    ("consume", &["-p"], "Use --partition"),
    ("consume", &["-t"], "Name the topic without a flag"),
    ("consume", &["-b", "--brokers"], "Use --bootstrap-server"),
    ("topics list", &["--brokers"], "Use --bootstrap-server"),
    ("produce", &["-t"], "Name the topic without a flag"),
    ("produce", &["-b", "--brokers"], "Use --bootstrap-server"),
    ("produce", &["-p"], "Use --partition"),
    ("produce", &["-k", "-K"], "Use --key or --key-separator"),
    ("produce", &["-H"], "Use --header NAME=VALUE"),
    ("produce", &["-Z"], "Use --key KEY --tombstone. An empty value is not a tombstone"),
    ("topics create", &["-p"], "Use --partitions"),
    ("topics create", &["-r", "--replicas"], "Use --replication-factor"),
    ("topics create", &["-c", "--topic-config"], "Use --config"),
    ("groups reset", &["--to"], "Use --to-earliest, --to-latest, --to-offset or --to-datetime"),
];

pub fn advice(form: &Form, word: &str) -> Option<String> {
    let flag = word.split('=').next()?;
    let title = form.title();
    let (.., advice) =
        ADVICE.iter().find(|(command, flags, _)| *command == title && flags.contains(&flag))?;
    Some(format!("there is no {flag}. {advice}."))
}

/// Replaces `-X` by `--command-property` for `produce` and `consume`, and `-f` by `--file` where the name is a file.
pub fn with_long_flags(form: &Form, words: &[String]) -> Vec<String> {
    let mut replaced = words.to_vec();
    let names_file = form.name_flag() == Some("--file");
    for (index, word) in flags::without_values(words, &form.all_flags()) {
        let long = match (form.noun, word.split_at_checked(2)) {
            ("produce" | "consume", Some(("-X", ""))) => "--command-property".to_owned(),
            ("produce" | "consume", Some(("-X", property))) => format!("--command-property={property}"),
            (_, Some(("-f", path))) if names_file && (path.is_empty() || path.starts_with('=')) => {
                format!("--file{path}")
            }
            _ => continue,
        };
        replaced[index] = long;
    }
    replaced
}

#[cfg(test)]
mod tests {
    use super::super::FORMS;
    use super::*;

    #[test]
    fn apply_takes_its_file_as_kubectl_does() {
        let form = FORMS.iter().find(|form| form.noun == "apply").unwrap();
        for (line, expected) in [
            ("-f a.yaml --dry-run", "--file a.yaml --dry-run"),
            ("--dry-run -f=a.yaml", "--dry-run --file=a.yaml"),
            ("-f -", "--file -"),
            ("a.yaml --command-config -f", "a.yaml --command-config -f"),
        ] {
            let words = Vec::from_iter(line.split(' ').map(String::from));
            assert_eq!(with_long_flags(form, &words).join(" "), expected);
        }
    }

    #[test]
    fn no_real_flag_is_refused() {
        for (command, foreign, _) in ADVICE {
            let form = FORMS.iter().find(|form| form.title() == *command).unwrap();
            assert!(advice(form, foreign[0]).is_some());
            assert!(form.all_flags().iter().all(|flag| advice(form, &flag.name).is_none()), "{command}");
        }
    }
}
