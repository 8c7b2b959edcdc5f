//! Shows changes to people and to programs, without secrets.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use settings::secrets::HIDDEN;

use super::plan::{Action, Change};
use super::resource::Kind;
use super::schemas::{REFERENCES, SCHEMA};

/// Each field that differs, with its old and its new value.
fn fields(change: &Change) -> Vec<(&str, Option<&str>, Option<&str>)> {
    let mut fields = Vec::new();
    for (key, new) in change.fields() {
        // The file no longer tells whether a removed value was a secret.
        let is_secret = change.secrets.contains(key) || new.is_none() && change.id.kind() == Kind::Connectors;
        let shown = |value| if is_secret { HIDDEN } else { value };
        fields.push((key, change.old.get(key).map(String::as_str).map(shown), new.map(shown)));
    }
    fields
}

pub fn json(change: &Change) -> Value {
    let field = |(key, old, new)| json!({ "key": key, "old": old, "new": new });
    json!({
        "kind": change.id.kind().singular(),
        "name": change.id.name(),
        "action": change.action,
        "fields": fields(change).into_iter().map(field).collect::<Value>(),
        "done": change.is_done,
        "note": change.note,
        "error": change.error,
    })
}

pub fn lines(change: &Change) -> Vec<String> {
    let sign = match change.action {
        Action::Create => '+',
        Action::Update => '~',
        Action::Delete => '-',
        Action::Rewrite | Action::Keep => '=',
    };
    let is_schema = change.id.kind() == Kind::Schemas;
    let mut details = Vec::new();
    for field in fields(change) {
        match field {
            _ if change.action == Action::Delete => {}
            (SCHEMA, Some(old), Some(new)) if is_schema => details.extend(changed_lines(old, new)),
            (SCHEMA, ..) | (REFERENCES, None, Some("[]")) if is_schema => {}
            (key, Some(_), Some(_)) if change.old[key] == HIDDEN => {
                details.push(format!("{key}: cannot be compared, so it is written again"))
            }
            (key, Some(HIDDEN), Some(_)) => details.push(format!("{key}: a new secret")),
            (key, Some(old), new) => details.push(format!("{key}: {old} -> {}", new.unwrap_or("(removed)"))),
            (key, None, new) => details.push(format!("{key}: {}", new.unwrap_or_default())),
        }
    }
    details.extend(change.note.clone());
    let lines =
        [format!("{sign} {}", change.id)].into_iter().chain(details.iter().map(|line| format!("    {line}")));
    // Names and values come from other users of the cluster.
    lines.map(|line| line.replace(char::is_control, " ")).collect()
}

/// The lines that only one of two schemas has. JSON gets a line for each object, however it was formatted.
fn changed_lines(old: &str, new: &str) -> Vec<String> {
    let split = |text: &str| -> Vec<String> {
        let text = text.parse::<Value>().map_or(text.to_owned(), |json| {
            json.to_string().replace("[{", "[\n{").replace("},", "}\n").replace("}]", "}\n]")
        });
        text.lines().map(str::trim).filter(|line| !line.is_empty()).map(String::from).collect()
    };
    let mut lines = vec!["schema: a new version".to_owned()];
    for (sign, own, other) in [('-', old, new), ('+', new, old)] {
        let other = BTreeSet::from_iter(split(other));
        lines.extend(
            split(own).iter().filter(|line| !other.contains(*line)).map(|line| format!("  {sign} {line}")),
        );
    }
    lines
}

/// The last line of `--check`.
pub fn drift(changes: &[Change]) -> String {
    match changes.iter().filter(|change| change.is_difference()).count() {
        0 => "No drift.".to_owned(),
        count => format!("Drift in {}. Nothing was changed.", text::plural(count, "resource")),
    }
}

pub fn summary(changes: &[Change], is_dry_run: bool, has_failed: bool) -> String {
    let count = |action| {
        changes.iter().filter(|change| change.action == action && (is_dry_run || change.is_done)).count()
    };
    let [created, updated, deleted] = [Action::Create, Action::Update, Action::Delete].map(count);
    let done = format!("{created} created, {updated} updated, {deleted} deleted.");
    if is_dry_run {
        format!("Dry run: {created} to create, {updated} to update, {deleted} to delete.")
    } else if has_failed {
        format!("The cluster does not match the file: {done}")
    } else if changes.iter().any(Change::is_difference) {
        done
    } else if count(Action::Rewrite) > 0 {
        "Only the secrets that cannot be compared were written.".to_owned()
    } else {
        "Nothing to change.".to_owned()
    }
}
