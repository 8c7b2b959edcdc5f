//! The difference between a file and a cluster, as a list of changes. It does no I/O.

use std::collections::BTreeSet;

use client::{Error, Properties};
use serde::Serialize;
use settings::secrets::HIDDEN;

use super::prefixes::Prefixes;
use super::protection::{Protection, limits};
use super::resource::{Id, Kind, Resource, Resources};
use super::{schemas, topics};
use crate::ToolExit;
use crate::batches::Outcome;

const INSIDE_WORD: &str = "the prefix ends inside a word of its name, so it may be another team's";
const LIMITS_GRANT: &str = "it limits an Allow outside the prefix, so removing it would grant access";

/// What a run may do besides creating.
#[derive(Default)]
pub struct Scope {
    pub only_creates: bool,
    pub deletes: BTreeSet<Kind>,
    pub deletes_configs: bool,
    pub prefixes: Prefixes,
}

impl Scope {
    /// Whether the run deletes the resource, unless a file lists it or it is protected.
    pub fn may_delete(&self, id: &Id) -> bool {
        self.deletes.contains(&id.kind()) && self.prefixes.owns(id)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Create,
    Update,
    Delete,
    /// Writes secrets that cannot be compared. All other fields match.
    Rewrite,
    /// Leaves a difference, for the reason in the note.
    Keep,
}

pub struct Change {
    pub id: Id,
    pub action: Action,
    pub old: Properties,
    /// All fields after the change, including those that stay.
    pub new: Properties,
    pub secrets: BTreeSet<String>,
    pub note: Option<String>,
    pub error: Option<String>,
    /// Whether it raises `share.version`, which the user must agree to.
    pub upgrades_feature: bool,
    pub is_done: bool,
}

impl Change {
    fn new(id: &Id, action: Action, existing: Option<&Resource>) -> Change {
        let Resource { fields, secrets, problem } = existing.cloned().unwrap_or_default();
        Change {
            id: id.clone(),
            action,
            old: fields,
            new: Properties::new(),
            secrets,
            note: None,
            error: problem,
            upgrades_feature: false,
            is_done: false,
        }
    }

    fn keep(id: &Id, note: String) -> Change {
        Change { note: Some(note), ..Change::new(id, Action::Keep, None) }
    }

    /// The fields that differ, each with its new value, or None if it is removed.
    pub fn fields(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        let set = self.new.iter().filter(|(key, value)| self.old.get(*key) != Some(value));
        let removed = self.old.keys().filter(|key| !self.new.contains_key(*key));
        set.map(|(key, value)| (key.as_str(), Some(value.as_str())))
            .chain(removed.map(|key| (key.as_str(), None)))
    }

    pub fn is_difference(&self) -> bool {
        !matches!(self.action, Action::Keep | Action::Rewrite)
    }

    /// Records an error, which may quote a secret.
    pub fn fail(&mut self, mut error: String) {
        // Passwords of users are sent only as hashes, and a mask in known text would reveal one.
        if self.id.kind() == Kind::Connectors {
            for secret in
                self.secrets.iter().filter_map(|key| self.new.get(key)).filter(|secret| !secret.is_empty())
            {
                error = error.replace(secret, HIDDEN);
            }
        }
        self.error = Some(error);
    }
}

/// The changes that have no error yet, and that `test` accepts.
pub fn select<'a>(changes: &'a mut [&mut Change], test: impl Fn(&Change) -> bool) -> Vec<&'a mut Change> {
    let all = changes.iter_mut().map(|change| &mut **change);
    all.filter(|change| change.error.is_none() && test(change)).collect()
}

/// Gives each change the error among its outcomes. `explain` also gets the name of the resource.
pub fn record(changes: &mut [&mut Change], outcomes: Vec<Outcome>, explain: impl Fn(Error, &str) -> Error) {
    for (change, outcome) in changes.iter_mut().zip(outcomes) {
        if let Err(error) = outcome {
            let error = explain(error, &change.id.name());
            change.fail(ToolExit::from(error).into_message());
        }
    }
}

/// The changes for the resources of one kind.
pub fn changes(
    wanted: &Resources,
    existing: &Resources,
    scope: &Scope,
    protection: &Protection,
) -> Vec<Change> {
    let mut changes = Vec::new();
    for (id, resource) in schemas::imports_first(wanted) {
        changes.extend(compare(id, resource, existing.get(id), scope, protection));
    }
    let is_foreign = |id: &&Id| !scope.prefixes.owns(id);
    let foreign = Vec::from_iter(existing.keys().chain(wanted.keys()).filter(is_foreign).filter_map(Id::acl));
    for (id, resource) in schemas::imports_first(existing).into_iter().rev() {
        if scope.may_delete(id) && !wanted.contains_key(id) && !protection.is_internal(id) {
            let reason = if scope.prefixes.ends_inside_word(id) {
                Some(INSIDE_WORD)
            } else if id.acl().is_some_and(|acl| limits(acl, &foreign)) {
                Some(LIMITS_GRANT)
            } else {
                protection.reason_to_keep(id, resource)
            };
            changes.push(match reason {
                Some(reason) => Change::keep(id, format!("kept, because {reason}")),
                None if id.kind() == Kind::Groups => Change {
                    note: Some("only its configs are removed, and its offsets stay".to_owned()),
                    ..Change::new(id, Action::Delete, Some(resource))
                },
                None => Change::new(id, Action::Delete, Some(resource)),
            });
        }
    }
    if !scope.deletes.contains(&Kind::Acls) && !scope.only_creates {
        changes.extend(unlisted_acls(wanted, existing, &scope.prefixes));
    }
    changes
}

/// Reports the unlisted ACLs of listed principals, because removing an operation from the file does not revoke it.
fn unlisted_acls(wanted: &Resources, existing: &Resources, prefixes: &Prefixes) -> Vec<Change> {
    let principals: BTreeSet<&String> = wanted.keys().filter_map(Id::acl).map(|acl| &acl.principal).collect();
    let is_unlisted = |id: &&Id| {
        !wanted.contains_key(id)
            && prefixes.owns(id)
            && id.acl().is_some_and(|acl| principals.contains(&acl.principal))
    };
    let note = "still applies, although the file does not list it. To revoke it, add --delete acls";
    existing.keys().filter(is_unlisted).map(|id| Change::keep(id, note.to_owned())).collect()
}

fn compare(
    id: &Id,
    wanted: &Resource,
    existing: Option<&Resource>,
    scope: &Scope,
    protection: &Protection,
) -> Option<Change> {
    let mut change = Change::new(id, Action::Create, existing);
    change.secrets.extend(wanted.secrets.iter().cloned());
    change.new.clone_from(&wanted.fields);
    let Some(existing) = existing else { return Some(change) };
    let removes = match id.kind() {
        Kind::Topics => scope.deletes_configs && !protection.is_internal(id),
        Kind::Quotas | Kind::Groups | Kind::Schemas => scope.deletes_configs,
        Kind::Users => {
            scope.deletes.contains(&Kind::Users)
                && !wanted.fields.is_empty()
                && protection.reason_to_keep(id, existing).is_none()
        }
        // The keys of a connector only make sense together.
        Kind::Connectors | Kind::Acls => true,
    };
    let mut unlisted = Vec::new();
    for (key, value) in &existing.fields {
        match wanted.fields.get(key) {
            Some(given) if given != HIDDEN => continue,
            Some(_) => {}
            None if id.kind() == Kind::Topics && topics::COUNTS.contains(&key.as_str()) => {}
            None if removes => continue,
            None => unlisted.push(key.as_str()),
        }
        change.new.insert(key.clone(), value.clone());
    }
    let is_unknown = |key: &str| change.old.get(key).is_some_and(|old| old == HIDDEN);
    let differing: Vec<&str> =
        change.fields().filter(|(key, new)| new.is_none() || !is_unknown(key)).map(|(key, _)| key).collect();
    // Without any field, it is not even known whether the resource exists.
    if scope.only_creates && !existing.fields.is_empty() {
        let note = format!("exists, and differs from the file in {}", differing.join(", "));
        return (!differing.is_empty()).then(|| Change::keep(id, note));
    }
    let differs = !differing.is_empty();
    if differing.contains(&topics::RETENTION) {
        change.error = change.error.take().or_else(|| wanted.problem.clone());
    }
    change.action = if differs || change.error.is_some() {
        Action::Update
    } else if change.old != change.new {
        Action::Rewrite
    } else {
        Action::Keep
    };
    if !unlisted.is_empty() {
        change.note = Some(format!("keeps {}, which the file does not list", unlisted.join(", ")));
    }
    (change.action != Action::Keep || change.note.is_some()).then_some(change)
}
