//! The endpoints below `/mode`. A scope is a subject, a context, or empty for the global mode.

use std::collections::BTreeSet;

use gateway::ApiError;
use serde::Deserialize;
use serde_json::{Value, json};

use super::deletion::tombstone;
use super::errors::{invalid_subject, not_permitted, subject_not_found};
use super::{Answer, Call, reply, write};
use crate::config::Mode;
use crate::record::{Record, Version};
use crate::subject::{self, GLOBAL};

impl Call<'_> {
    pub fn check_writable(self, scope: &str) -> Result<(), ApiError> {
        match self.state.mode(scope) {
            Mode::ReadOnly | Mode::ReadOnlyOverride if scope.is_empty() => {
                Err(not_permitted("The registry is in read-only mode"))
            }
            Mode::ReadOnly | Mode::ReadOnlyOverride => {
                Err(not_permitted(format!("Subject {scope} is in read-only mode")))
            }
            _ => Ok(()),
        }
    }

    pub fn mode(self, scope: String) -> Answer {
        if scope.is_empty() || scope == GLOBAL || self.request.flag("defaultToGlobal") {
            return reply(json!({"mode": self.state.mode(&scope)}));
        }
        let missing =
            || ApiError::new(40409, format!("Subject '{scope}' does not have subject-level mode configured"));
        reply(json!({"mode": self.state.modes.get(&scope).ok_or_else(missing)?}))
    }

    /// A `null` removes the mode.
    pub fn put_mode(self, scope: String) -> Answer {
        let given: Value = self.request.json()?;
        if given.get("mode").is_some_and(Value::is_null) {
            if !subject::is_valid(&scope) {
                return Err(invalid_subject());
            }
            return write(vec![Record::Mode(scope, None)], json!({}));
        }
        let word = Value::from(given["mode"].as_str().unwrap_or_default().trim().to_ascii_uppercase());
        let invalid = |_| {
            ApiError::new(
                42204,
                "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE, IMPORT and FORWARD",
            )
        };
        let mode = Mode::deserialize(word).map_err(invalid)?;
        if !subject::is_valid(&scope) {
            return Err(invalid_subject());
        } else if mode == Mode::Forward && !scope.is_empty() && scope != GLOBAL {
            return Err(ApiError::new(42204, "Only the global mode can be FORWARD"));
        }
        let begins_import =
            mode == Mode::Import && self.state.mode(&scope) != Mode::Import && !self.request.flag("force");
        let mut records = if begins_import { self.purge(&scope)? } else { Vec::new() };
        records.push(Record::Mode(scope, Some(mode)));
        write(records, json!({"mode": mode}))
    }

    /// An import begins without schemas, so the soft deleted ones go.
    fn purge(self, scope: &str) -> Result<Vec<Record>, ApiError> {
        let versions: Vec<&Version> = self.state.in_scope(scope).collect();
        if versions.iter().any(|version| !version.is_deleted) {
            return Err(not_permitted(
                "Cannot import since there are subjects. Delete them, or set force=true",
            ));
        }
        let purged: BTreeSet<&str> = versions.iter().map(|version| &*version.subject).collect();
        versions
            .iter()
            .try_for_each(|version| self.check_unused(version, |user| !purged.contains(&*user.subject)))?;
        Ok(versions.into_iter().map(tombstone).collect())
    }

    /// With `recursive`, a context also loses the modes of its subjects.
    pub fn delete_mode(self, scope: String) -> Answer {
        let (context, name) = subject::split(&scope);
        let is_recursive = name.is_empty() && self.request.flag("recursive");
        let stored =
            self.state.modes.get(&scope).copied().or((scope.is_empty() || is_recursive).then(Mode::default));
        let old = stored.ok_or_else(|| subject_not_found(&scope))?;
        let deleted = self
            .state
            .modes
            .keys()
            .filter(|each| **each == scope || (is_recursive && subject::context(each) == context));
        write(deleted.map(|each| Record::Mode(each.clone(), None)).collect(), json!({"mode": old}))
    }
}
