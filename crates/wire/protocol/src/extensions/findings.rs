//! What a node knows to be wrong, as the values of `status::FINDINGS`. A report carries all of its texts, so a reader
//! shows kinds that it does not know. The texts are bounded and have no control characters, whoever wrote them.

use std::borrow::Cow;
use std::fmt;

const TEXT_BYTES_MAX: usize = 1000;

/// What a finding means for clients, the worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impact {
    FailsNow,
    /// Clients will fail after the next restart of a node.
    FailsAtRestart,
    /// The cluster still counts as healthy.
    #[default]
    Warning,
}

impl Impact {
    pub fn name(self) -> &'static str {
        match self {
            Impact::FailsNow => "fails_now",
            Impact::FailsAtRestart => "fails_at_restart",
            Impact::Warning => "warning",
        }
    }

    fn decode(name: &str) -> Impact {
        let failures = [Impact::FailsNow, Impact::FailsAtRestart];
        failures.into_iter().find(|impact| impact.name() == name).unwrap_or_default()
    }
}

/// What a finding is about. A user needs Describe on that resource, so the texts must name no other one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    #[default]
    Cluster,
    Node(i32),
    Topic(String),
    Group(String),
    TransactionalId(String),
    /// A subject of a later release, as it was sent.
    Unknown(String),
}

impl Subject {
    fn decode(text: &str) -> Subject {
        let known = match text.split_once(':') {
            None if text == "cluster" => Some(Subject::Cluster),
            Some(("node", id)) => id.parse().ok().map(Subject::Node),
            Some(("topic", name)) => Some(Subject::Topic(name.to_owned())),
            Some(("group", name)) => Some(Subject::Group(name.to_owned())),
            Some(("transactional-id", name)) => Some(Subject::TransactionalId(name.to_owned())),
            _ => None,
        };
        known.unwrap_or_else(|| Subject::Unknown(text.to_owned()))
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Cluster => f.write_str("cluster"),
            Subject::Node(id) => write!(f, "node:{id}"),
            Subject::Topic(name) => write!(f, "topic:{name}"),
            Subject::Group(name) => write!(f, "group:{name}"),
            Subject::TransactionalId(name) => write!(f, "transactional-id:{name}"),
            Subject::Unknown(text) => f.write_str(text),
        }
    }
}

/// The texts are clauses in lower case, without a full stop. All but the summary may be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Finding {
    pub subject: Subject,
    pub impact: Impact,
    /// What is wrong.
    pub summary: String,
    pub cause: String,
    pub evidence: String,
    pub remedy: String,
    /// A command line that carries out the remedy. The reader adds `--bootstrap-server` to one of `barnabas`.
    pub command: String,
}

/// A finding, with the node that has raised it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub node: i32,
    /// A name in snake case that never changes.
    pub kind: String,
    pub finding: Finding,
}

impl Report {
    pub fn encode(&self) -> String {
        let Finding { subject, impact, summary, cause, evidence, remedy, command } = &self.finding;
        let node = self.node.to_string();
        let subject = subject.to_string();
        let fields = [&*node, &self.kind, impact.name(), &subject, summary, cause, evidence, remedy, command];
        fields.map(printable).join("\t")
    }

    /// A later release may append fields.
    pub fn decode(value: &str) -> Option<Report> {
        let mut fields = value.split('\t').map(printable);
        let node = fields.next()?.parse().ok()?;
        let kind = fields.next()?;
        let finding = Finding {
            impact: Impact::decode(&fields.next()?),
            subject: Subject::decode(&fields.next()?),
            summary: fields.next()?,
            cause: fields.next()?,
            evidence: fields.next()?,
            remedy: fields.next()?,
            command: fields.next()?,
        };
        Some(Report { node, kind, finding })
    }
}

/// The start of a text, with its control characters escaped.
pub fn printable(text: &str) -> String {
    let mut result = String::new();
    for character in text.chars() {
        if result.len() >= TEXT_BYTES_MAX {
            break;
        }
        if character.is_control() {
            result.extend(character.escape_default());
        } else {
            result.push(character);
        }
    }
    result.truncate(result.floor_char_boundary(TEXT_BYTES_MAX));
    result
}

/// The text as one word of a POSIX shell, so that a pasted command never runs what a user has put into a name.
pub fn shell_word(text: &str) -> Cow<'_, str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:=,@".contains(&byte);
    if !text.is_empty() && text.bytes().all(is_plain) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(format!("'{}'", text.replace('\'', r"'\''")))
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    #[test]
    fn fuzz_any_text_is_bounded_printable_and_stable() {
        let pieces =
            ["\t", "\n", "\u{1b}", "1", "é", "topic:", "node:", "fails_now", "\\", &"界".repeat(333)];
        let mut random = Random::new(1);
        let mut text = |pieces_max| -> String {
            let count = random.below(pieces_max);
            (0..count).map(|_| pieces[random.below(pieces.len() as u64) as usize]).collect()
        };
        for _ in 0..1000 {
            let finding = Finding { subject: Subject::Group(text(5)), cause: text(9), ..Finding::default() };
            let encoded = Report { node: 1, kind: text(3), finding }.encode();
            assert_eq!(Report::decode(&encoded).unwrap().encode(), encoded);
            let Some(report) = Report::decode(&format!("1\t{}", text(90))) else { continue };
            for field in [&report.kind, &report.finding.summary, &report.finding.command] {
                assert!(field.len() <= TEXT_BYTES_MAX && !field.contains(char::is_control), "{field:?}");
            }
        }
    }

    #[test]
    fn a_name_stays_one_word() {
        for (name, word) in [("a.b-1", "a.b-1"), ("", "''"), ("a $(b)", "'a $(b)'"), ("a'b", r"'a'\''b'")] {
            assert_eq!(shell_word(name), word);
        }
    }
}
